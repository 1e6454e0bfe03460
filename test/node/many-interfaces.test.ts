import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { afterEach, expect, test, vi } from 'vitest'
import { addressFor } from '../../src/node/addresses/interface-choice.js'
import { interfaceAddresses } from '../../src/node/addresses/interfaces.js'

afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

/** Imitates a host with that many devices, each with one IPv6 address. Returns the reads of the address table. */
function hostWith(devices: number, prefix: string) {
  const all = Array.from({ length: devices }, (_, i) => ({ name: `eth${i}`, last: (0x1000 + i).toString(16), i }))
  const infoOf = ({ last, i }) => {
    const address = `${prefix}::${last}`
    const scopeid = prefix === 'fe80' ? i + 2 : 0
    return { family: 'IPv6', address, cidr: `${address}/64`, scopeid, mac: '02:00:00:00:00:01', internal: false }
  }
  const lineOf = ({ name, last, i }) => `${prefix}${last.padStart(28, '0')} ${(i + 2).toString(16)} 40 00 80 ${name}\n`
  const table = vi.fn(() => all.map(lineOf).join(''))
  vi.spyOn(os, 'networkInterfaces').mockReturnValue(Object.fromEntries(all.map(at => [at.name, [infoOf(at)]])) as never)
  vi.spyOn(fs, 'readFileSync').mockImplementation(path => (path === '/proc/net/if_inet6' ? table() : ''))
  syncBuiltinESMExports()
  return table
}

const GROUP = { address: 'ff15::7475', port: 7475 }

test.each([
  ['its first address', () => addressFor(GROUP)],
  ['the address of a named interface', () => addressFor({ ...GROUP, interface: 'eth1' })],
  ['an address after it has met other hosts', () => addressFor(GROUP, interfaceAddresses()[1])],
])('a member that chooses %s reads the table as often with 400 devices as with two', async (_, choose) => {
  for (const prefix of ['fe80', 'fd00']) {
    const outcomes = []
    for (const devices of [2, 400]) {
      const table = hostWith(devices, prefix)
      outcomes.push({ at: await choose(), reads: table.mock.calls.length })
    }
    expect(outcomes[1]).toEqual(outcomes[0])
    expect(outcomes[0].at.scopeId).toBeGreaterThan(1)
  }
})
