import { setTimeout as delay } from 'node:timers/promises'
import { TopicBus } from 'tutti/bus'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { consume } from './consumer.mjs'
import { note, nowMs, record } from './journal.mjs'

const CALL_MS_MAX = 10_000
const HOLD_MS = 300
const DOCUMENT = '0123456789'.repeat(400)

export async function repeat(task, pauseMs, call) {
  for (; ; await delay(pauseMs)) {
    try {
      await call(AbortSignal.timeout(CALL_MS_MAX), nowMs())
    } catch (error) {
      note(`${task} failed with ${error.code}: ${error.message}`)
    }
  }
}

/** Keeps writing to a map, reading it, taking a lock, and publishing and consuming events. */
export async function work(group) {
  const { name } = group.self
  const [counts, documents] = await Promise.all(['counts', 'documents'].map(map => ReplicatedMap.open(group, map)))

  /** A later `set` would hide the loss of an earlier one, whereas a lost increment stays visible. */
  async function increment(key, signal) {
    const sinceMs = nowMs()
    record('attempt', { key })
    record('write', { key, sinceMs, count: await counts.increment(key, 1, { signal }) })
  }

  function read(sinceMs) {
    const damaged = [...documents].filter(([key, value]) => value !== key + DOCUMENT).map(([key]) => key)
    record('read', { sinceMs, counts: Object.fromEntries(counts), damaged })
  }

  /** A holder that is cut off waits for its write, and so keeps the lock until the signal aborts. */
  async function hold({ token, signal }, sinceMs) {
    signal.throwIfAborted()
    const release = () => record('release', { token: String(token) })
    const grantMs = nowMs()
    record('grant', { token: String(token) })
    signal.addEventListener('abort', release)
    try {
      read(sinceMs)
      await delay(HOLD_MS, undefined, { signal })
      await increment('lock', signal)
      record('done', { task: 'lock', sinceMs: grantMs })
    } finally {
      signal.removeEventListener('abort', release)
      if (!signal.aborted) release()
    }
  }

  repeat('write', 250, async (signal, sinceMs) => {
    await Promise.all([increment(name, signal), documents.set(name, name + DOCUMENT, { signal })])
    record('done', { task: 'write', sinceMs })
  })
  repeat('read', 500, async (signal, sinceMs) => {
    await counts.sync({ signal })
    read(sinceMs)
    record('done', { task: 'read', sinceMs })
  })
  repeat('lock', 50, (signal, sinceMs) => lock(group, 'printer', lease => hold(lease, sinceMs), { signal }))

  const bus = new TopicBus(group)
  let events = 0
  repeat('publish', 100, async () => {
    const id = `${process.env.DRILL_PROCESS} ${++events}`
    await bus.publish(`events.${name}`, id)
    record('publish', { id })
  })
  await consume(bus)
}
