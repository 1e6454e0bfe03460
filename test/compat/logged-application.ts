import { execFileSync } from 'node:child_process'
import { cpSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import { json } from 'node:stream/consumers'
import { type GroupState, type JoinOptions, join } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { runOnce } from 'tutti/run-once'
import { onTestFinished } from 'vitest'
import { loopback, temporaryDirectory, until } from './loopback.js'

/** The application whose logs are in logs/. It writes before and after a checkpoint at a and b; c has none. */

export const NAMES = ['a', 'b', 'c']
/** An archive has a directory for each way in which the members ended. When they were killed, b held a lock. */
export const ENDINGS = ['left', 'killed']
const PHASES = ['before', 'after']
const VALUES = {
  string: 'grüße 🎻',
  empty: '',
  integer: -42,
  large: Number.MAX_SAFE_INTEGER,
  float: 0.1,
  infinity: Number.POSITIVE_INFINITY,
  nan: Number.NaN,
  bigint: 2n ** 62n,
  yes: true,
  no: false,
  null: null,
  date: new Date('2026-12-25T07:00:00.123Z'),
  buffer: Buffer.from([0, 255, 128]),
  array: [1, 'two', [3]],
  map: new Map<unknown, unknown>([
    [1, 'one'],
    ['two', new Set([2])],
  ]),
  set: new Set(['x', 7]),
  object: { inner: { at: new Date(0), bytes: Buffer.from('x') } },
  long: 'long '.repeat(2_000),
}

const entriesOf = (phase: string) => Object.entries(VALUES).map(([type, value]) => [`${phase} ${type}`, value] as const)
const payloadsOf = (phase: string) =>
  [`${phase} 🎻`, '', [0, 255, 254], phase.repeat(3_000), `${phase} 5`, `${phase} 6`].map(data => Buffer.from(data))

export const ENTRIES = new Map<string, unknown>([...PHASES.flatMap(entriesOf), ['counter', 6], ['seat', 'before']])
export const MESSAGES = PHASES.flatMap(payloadsOf).map((data, i) => [NAMES[i % 3], data.toString('base64')])
export const RUN_ONCE_KEYS = PHASES.flatMap(phase => NAMES.map(name => `${phase} ${name}`))

/** facts.json: what differs from one recording to the next. */
export interface Facts {
  /** The last fencing token. */
  readonly token: string
  /** The index of each of MESSAGES. */
  readonly indexes: readonly number[]
}

async function startMember(options: JoinOptions) {
  const member = { messages: [] as [from: string, base64: string, index: number][], isRestored: false }
  const state: GroupState = {
    snapshot: () => JSON.stringify(member.messages),
    restore: async chunks => Object.assign(member, { messages: await json(chunks), isRestored: true }),
  }
  const group = await join('old-logs', { expect: NAMES.length, ...options, state })
  onTestFinished(() => group.leave())
  group.on('message', ({ from, data, index }) => member.messages.push([from.name, data.toString('base64'), index!]))
  await new Promise(resolve => group.once('view', resolve))
  const map = await ReplicatedMap.open(group, 'values')
  const cleared = await ReplicatedMap.open(group, 'cleared')
  const sum = await group.replicate<number, number>('sum', { initial: () => 0, apply: (sum, more) => sum + more })
  return Object.assign(member, { group, map, cleared, sum })
}

export function startMembers(dir: string, options: JoinOptions = {}, names = NAMES) {
  const network = loopback()
  return Promise.all(names.map(name => startMember({ ...network, ...options, name, log: { dir: `${dir}/${name}` } })))
}

/** Runs the application with the current build, and archives its logs. */
export async function recordLogs(archive: string): Promise<void> {
  const dir = temporaryDirectory()
  const members = await startMembers(`${dir}/left`, { servers: NAMES.length })
  const [a, b] = members
  await a.map.set('deleted', 1)
  for (const phase of PHASES) {
    for (const [i, data] of payloadsOf(phase).entries()) await members[i % 3].group.send(data, { durable: true })
    for (const [i, [key, value]] of entriesOf(phase).entries()) await members[i % 3].map.set(key, value)
    await a.cleared.clear()
    await a.cleared.set(phase, true)
    for (const { group, map, sum } of members) {
      await lock(group, 'invoices', () => map.update('counter', (count = 0) => Number(count) + 1))
      await map.add('seat', phase)
      await runOnce(group, `${phase} ${group.self.name}`)
      await sum.send(7)
    }
    await until(() => members.every(({ sum }) => sum.state === a.sum.state))
    if (phase === 'before') for (const { group } of [a, b]) await group.checkpoint()
  }
  await lock(b.group, 'invoices', async ({ token }) => {
    await a.map.delete('deleted')
    const facts: Facts = { token: String(token), indexes: a.messages.map(([, , index]) => index) }
    writeFileSync(`${dir}/left/facts.json`, JSON.stringify(facts))
    // A copy of open logs is what kill -9 leaves behind.
    cpSync(`${dir}/left`, `${dir}/killed`, { recursive: true, filter: path => !basename(path).startsWith('lock-') })
  })
  for (const { group } of members) await group.leave()
  writeFileSync(archive, execFileSync('tar', ['-czf', '-', '-C', dir, ...ENDINGS]), { flag: 'wx' })
}
