import { at, type Finding } from '../../../../campaigns/cluster/checker.js'
import type { DrillHistory, Entry } from '../history.js'

/** A write, a read after `sync` and the holder of the lock all see each write that was confirmed before their call. */
export function* noLostWrite(history: DrillHistory): Generator<Finding> {
  const writes = history.all('write')
  const confirmed = new Map<string, Entry<'write'>>()
  let next = 0
  for (const call of [...writes, ...history.all('read')].sort((a, b) => a.sinceMs - b.sinceMs)) {
    for (; next < writes.length && writes[next].atMs < call.sinceMs; next++) {
      const write = writes[next]
      if (write.count > (confirmed.get(write.key)?.count ?? 0)) confirmed.set(write.key, write)
    }
    for (const [key, write] of confirmed) {
      if (call.type === 'write' && call.key !== key) continue
      const found = call.type === 'write' ? call.count - 1 : (call.counts[key] ?? 0)
      if (found >= write.count) continue
      const what = `found ${key} = ${found} ${at(call)}, but ${write.process} had ${write.count} confirmed ${at(write)}`
      yield { process: call.process, what }
    }
  }
}

/** A write is applied at most once, and unchanged. */
export function* noInventedWrite(history: DrillHistory): Generator<Finding> {
  const attempts: Record<string, number> = {}
  for (const entry of history.entries) {
    if (entry.type === 'attempt') attempts[entry.key] = (attempts[entry.key] ?? 0) + 1
    if (entry.type !== 'read') continue
    const { process, counts, damaged } = entry
    for (const key of damaged) yield { process, what: `read a damaged document of ${key} ${at(entry)}` }
    for (const [key, count] of Object.entries(counts)) {
      const tried = attempts[key] ?? 0
      if (count > tried) yield { process, what: `read ${key} = ${count} ${at(entry)}, after ${tried} increments` }
    }
  }
}
