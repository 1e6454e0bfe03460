import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import { afterEach, expect, test, vi } from 'vitest'
import { NoLink } from '../../src/node/addresses/interface-choice.js'
import { openUdpNetwork } from '../../src/node/network/udp-network.js'

afterEach(() => {
  vi.restoreAllMocks()
  syncBuiltinESMExports()
})

/** Imitates a host whose device eth7 loses its address right after the first listing. No real device has the address. */
function loseAfterListing(family: string, cidr: string) {
  const info = { family, address: cidr.split('/')[0], cidr, scopeid: 0, mac: '02:00:00:00:00:01', internal: false }
  vi.spyOn(os, 'networkInterfaces')
    .mockReturnValueOnce({ eth7: [info] } as never)
    .mockReturnValue({})
  const read = fs.readFileSync
  vi.spyOn(fs, 'readFileSync').mockImplementation((path, options) =>
    path === '/proc/net/dev' ? '  eth7: 0 0\n' : read(path, options),
  )
  syncBuiltinESMExports()
}

test.for([
  ['IPv4', '198.51.100.', 24, '239.255.74.75'],
  ['IPv6', '2001:db8::', 64, 'ff15::7475'],
] as const)('a member waits for a link if its %s address vanishes while it opens its port', async (row, context) => {
  const [family, prefix, length, address] = row
  const hasFamily = Object.values(os.networkInterfaces()).some(all => all?.some(at => at.family === family))
  context.skip(!hasFamily)
  const peers = [1, 2].map(host => ({ address: prefix + host, port: 7475 }))
  for (const options of [{ peers }, { peers, interface: 'eth7' }, { address, interface: 'eth7' }]) {
    loseAfterListing(family, `${prefix}2/${length}`)
    await expect(openUdpNetwork({ port: 7475, ...options }), Object.keys(options).join()).rejects.toThrow(NoLink)
    vi.restoreAllMocks()
  }
})
