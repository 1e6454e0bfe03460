import { expect, test } from 'vitest'
import { Memberships } from '../../src/node/sockets/memberships.js'

test('a socket joins and leaves once for each device, by an address that still exists', () => {
  const calls: string[] = []
  const socket = { addMembership: (_, by) => calls.push(`+${by}`), dropMembership: (_, by) => calls.push(`-${by}`) }
  const at = (name: string, address: string) => ({ name, address, family: 4 })
  const memberships = new Memberships(socket, '239.1.1.1', at('eth0', '10.0.0.1'))
  const others = [at('eth0:1', '10.0.0.100'), at('eth1', '10.1.0.1'), at('eth1:1', '10.1.0.100')]
  for (const count of [3, 3, 2, 1, 0]) memberships.setOthers(others.slice(0, count))
  expect(calls).toEqual(['+10.1.0.100', '-10.1.0.1', '+10.1.0.1', '-10.1.0.1'])
})
