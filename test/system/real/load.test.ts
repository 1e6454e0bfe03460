// @module-tag soak

import { writeSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { Forked } from '../../../bench/harness/forked.js'
import type { RunSettings, Sample } from '../../../bench/harness/settings.js'
import { freePort } from '../../ports.js'

/** Duration of the test, set by `npm run real -- --load`. */
const SECONDS = Number(process.env.REAL_LOAD_SECONDS ?? 0)
const SAMPLE_EVERY_SECONDS = 10
const START_MS = 2_000
const MEMBERS = 4
const BYTES = [100, 1_000, 8_000]

/** A member that the system stopped for this long may be excluded. */
const STALL_MS_MAX = 300
/** Tolerance for memory that the garbage collector has not freed yet. */
const GROWTH_BYTES_MAX = 32 << 20

/**
 * All members send at full rate for minutes. A busy member is not dead, so the group must exclude none and keep its view.
 * The members' memory must not grow.
 */
describe.runIf(SECONDS > 0)('a loaded group (npm run real -- --load)', () => {
  it.each(BYTES)(
    'of four members that all send messages of %i bytes',
    async bytes => {
      const members = start(bytes)
      try {
        await Promise.all(members.map(member => member.next()))
        await delay(START_MS)
        for (const member of members) member.tell('send')
        const first = await sample(members)
        let last = first
        let settled: Sample[] | undefined
        const endMs = performance.now() + (SECONDS / BYTES.length) * 1000
        while (performance.now() < endMs) {
          await delay(Math.min(SAMPLE_EVERY_SECONDS * 1000, endMs - performance.now()))
          const before = last
          last = await sample(members)
          settled ??= last
          print(bytes, first, last)
          // A member can be excluded for a stall in the period before.
          const stalled = last.map(({ stallMs }, i) => Math.max(stallMs, before[i].stallMs) >= STALL_MS_MAX)
          const excluded = last.map(({ stats }, i) => stats.exclusions > before[i].stats.exclusions)
          expect(excluded.filter((isOut, i) => isOut && !stalled[i])).toEqual([])
          if (stalled.includes(true)) continue
          expect(last.map(({ stats }) => stats.views)).toEqual(before.map(({ stats }) => stats.views))
        }
        for (const [i, each] of last.entries()) {
          expect(each.messages).toBeGreaterThan(first[i].messages)
          expect(heldBytes(each)).toBeLessThan(heldBytes(settled![i]) + GROWTH_BYTES_MAX)
        }
      } finally {
        await Promise.all(members.map(member => member.stop()))
      }
    },
    (SECONDS + 60) * 1000,
  )
})

const WAY = { order: 'fifo', safe: false } as const

function start(bytes: number): Forked<Sample>[] {
  const port = freePort()
  const group = { group: `load-${process.pid}-${bytes}`, interface: '127.0.0.1', port }
  const settings: RunSettings = { members: MEMBERS, senders: MEMBERS, bytes, trains: true, ...WAY, ...group }
  return Array.from({ length: MEMBERS }, (_, rank) => new Forked<Sample>('member.js', { ...settings, rank }))
}

/** Memory of the process without V8's young generation, whose size varies. */
const heldBytes = ({ rssBytes, youngBytes }: Sample): number => rssBytes - youngBytes

const sample = (members: readonly Forked<Sample>[]): Promise<Sample[]> =>
  Promise.all(members.map(member => member.ask('sample')))

function print(bytes: number, first: readonly Sample[], last: readonly Sample[]): void {
  const seconds = (last[0].atMs - first[0].atMs) / 1000
  const rate = (last[0].messages - first[0].messages) / seconds
  const views = last.map(({ stats }, i) => stats.views - first[i].stats.views)
  const exclusions = last.map(({ stats }) => stats.exclusions)
  const mebibytes = (bytes: number) => (bytes / 2 ** 20).toFixed(0)
  const memory = last.map(each => `${mebibytes(heldBytes(each))} + ${mebibytes(each.youngBytes)}`)
  const stalls = last.map(({ stallMs }) => stallMs.toFixed(0))
  const cells = [
    `${bytes} B`,
    `${seconds.toFixed(0)} s`,
    `${rate.toFixed(0)} messages/s at a member`,
    `new views ${views}`,
    `exclusions ${exclusions}`,
    `longest stalls ${stalls} ms`,
    `memory ${memory} MiB`,
  ]
  writeSync(1, `${cells.join('  ')}\n`)
}
