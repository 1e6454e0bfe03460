import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { afterEach, expect, test, vi } from 'vitest'
import { IPv6Watch } from '../../src/node/addresses/ipv6-watch.js'

afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

type Period = [seconds: number, ...addressesOfEth0: string[]]

/** The seconds at which a watch reports. */
function reportsDuring(periods: Period[]): number[] {
  const list = vi.spyOn(os, 'networkInterfaces')
  syncBuiltinESMExports()
  const reports: number[] = []
  let second = 0
  const watch = new IPv6Watch(undefined, () => reports.push(second))
  for (const [seconds, ...addresses] of periods) {
    const eth0 = addresses.map(address => ({ address, family: address.includes(':') ? 'IPv6' : 'IPv4' }))
    list.mockReturnValue({ docker0: [{ address: '172.17.0.1', family: 'IPv4' }], eth0 } as never)
    for (let i = 0; i < seconds; i++, second++) watch.tick()
  }
  return reports
}

// biome-ignore format: a table
test.each<[string, Period[], number[]]>([
  ['has only IPv6 is reported at once', [[30, 'fd00::1', '169.254.0.1']], [0]],
  ['gets only IPv6 is reported later', [[5, 'fe80::1'], [30, 'fd00::1']], [15]],
  ['gets IPv6 before IPv4 is not reported', [[1], [9, 'fd00::1'], [30, 'fd00::1', '10.0.0.1']], []],
  ['loses IPv4 is not reported', [[1, 'fd00::1', '10.0.0.1'], [30, 'fd00::1']], []],
])('a host that %s', (_, periods, seconds) => {
  expect(reportsDuring(periods)).toEqual(seconds)
})
