import { expect, onTestFinished, test, vi } from 'vitest'
import { Memberships } from '../../src/node/sockets/memberships.js'

const at = (name: string, address: string) => ({ name, address, family: 4 })

test('a socket joins and leaves once for each device, by an address that still exists', () => {
  const calls: string[] = []
  const socket = { addMembership: (_, by) => calls.push(`+${by}`), dropMembership: (_, by) => calls.push(`-${by}`) }
  const memberships = new Memberships(socket, '239.1.1.1', at('eth0', '10.0.0.1'))
  const others = [at('eth0:1', '10.0.0.100'), at('eth1', '10.1.0.1'), at('eth1:1', '10.1.0.100')]
  for (const count of [3, 3, 2, 1, 0]) memberships.setOthers(others.slice(0, count))
  expect(calls).toEqual(['+10.1.0.100', '-10.1.0.1', '+10.1.0.1', '-10.1.0.1'])
})

/** A socket that has joined at its home, and may have two memberships. */
function limitedSocket() {
  const joined = new Set(['10.0.0.1'])
  const socket = {
    addMembership(_, by) {
      if (joined.size === 2) throw Object.assign(new Error('no room'), { code: 'ENOBUFS' })
      joined.add(by)
    },
    dropMembership: (_, by) => joined.delete(by),
  }
  return { joined, memberships: new Memberships(socket, '239.1.1.1', at('eth0', '10.0.0.1')) }
}

const OTHERS = [at('eth1', '10.1.0.1'), at('eth2', '10.2.0.1')]

test('a join that has failed is repeated', () => {
  const { joined, memberships } = limitedSocket()
  memberships.setOthers(OTHERS)
  memberships.setOthers(OTHERS.slice(1))
  expect([...joined]).toEqual(['10.0.0.1', '10.2.0.1'])
})

test('no other device takes the place of the home during a renewal', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const { joined, memberships } = limitedSocket()
  memberships.setOthers(OTHERS.slice(0, 1))
  memberships.renew()
  memberships.setOthers(OTHERS)
  vi.runAllTimers()
  expect([...joined]).toEqual(['10.1.0.1', '10.0.0.1'])
})
