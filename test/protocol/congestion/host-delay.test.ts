import { expect, test } from 'vitest'
import { HostDelay, UNTIMED } from '../../../src/protocol/congestion/host-delay.js'

const hostDelay = new HostDelay(() => 3)

test('the waits of both hosts are taken out of the time of a report', () => {
  expect([hostDelay.promptAtMs(0, 100), hostDelay.promptAtMs(7, 100)]).toEqual([97, 90])
})

test.each([undefined, null, Number.POSITIVE_INFINITY, Number.NaN, -1])('a wait of %s measures nothing', waitedMs => {
  expect(hostDelay.promptAtMs(waitedMs, 100)).toBe(UNTIMED)
})
