import { expect, test } from 'vitest'
import type { SendLimit } from '../../../src/base/types.js'
import type { EngineConfig } from '../../../src/protocol/contract/config.js'
import { newCounters } from '../../../src/protocol/contract/counters.js'
import { DataTally } from '../../../src/protocol/contract/data-tally.js'
import { SendMeter } from '../../../src/protocol/engine/send-meter.js'
import { Harness } from './harness.js'

/** A meter, and a function that repeats a pattern of 10 ms for two seconds and returns the limits that were shown. */
function metered() {
  const meter = new SendMeter({} as EngineConfig, newCounters(), new DataTally(), 0)
  let nowMs = 0
  const repeat = (heldMs: Partial<Record<SendLimit, number>>): (SendLimit | null)[] => {
    const shown: (SendLimit | null)[] = []
    for (const endMs = nowMs + 2_000; nowMs < endMs; nowMs += 10) {
      const { limitedBy } = meter.read(nowMs)
      if (limitedBy !== shown.at(-1)) shown.push(limitedBy)
      let atMs = nowMs
      for (const [limit, ms] of Object.entries(heldMs)) {
        meter.endTurn(limit as SendLimit, 2, atMs)
        atMs += ms
      }
      meter.endTurn(null, 2, atMs)
    }
    return shown
  }
  return { meter, repeat }
}

test('a limit appears at half of the time, and goes below a quarter', () => {
  const { repeat } = metered()
  expect(repeat({ network: 4 })).toEqual([null])
  expect(repeat({ network: 6 })).toEqual([null, 'network'])
  expect(repeat({ network: 3 })).toEqual(['network'])
  expect(repeat({ network: 2 })).toEqual(['network', null])
})

test('two limits of about the same weight do not take turns', () => {
  const { repeat } = metered()
  expect(repeat({ reader: 5, cap: 4 })).toEqual([null, 'reader'])
  expect(repeat({ reader: 4, cap: 5 })).toEqual(['reader'])
  expect(repeat({ reader: 2, cap: 7 })).toEqual(['reader', 'cap'])
})

test('time counts without turns, however long', () => {
  const { meter } = metered()
  meter.endTurn('reader', 2, 5)
  expect(meter.read(1e12).limitedBy).toBe('reader')
  meter.endTurn(null, 2, 1e12)
  expect(meter.read(2e12).limitedBy).toBe(null)
})

test.each(['group', 'member'])('a stream to the %s names its limit', { tags: 'slow' }, kind => {
  const limitWith = (limit: SendLimit) => {
    const net = new Harness()
    const [a] = net.startWith({ bytesPerSecondMax: limit === 'cap' ? 50_000 : undefined }, 'a')
    net.until(() => a.view === 'a')
    const [b] = net.start('b')
    net.until(() => a.view === 'a b' && b.view === 'a b')
    b.isReading = limit !== 'reader'
    let packets = 0
    if (limit === 'network') net.copies = ({ from }) => (from === 'a' && ++packets % 50 === 0 ? [] : [100])
    a.post(1_000, 3_000, kind === 'group' ? null : b)
    net.run(1_500)
    return a.engine.sending(net.nowMs)
  }
  for (const limitedBy of ['network', 'reader', 'cap'] as const) {
    expect(limitWith(limitedBy)).toMatchObject({ limitedBy, roundTripMs: expect.any(Number) })
  }
})
