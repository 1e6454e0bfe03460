import type { Socket } from 'node:dgram'
import { expect, onTestFinished, test } from 'vitest'
import { interfaceAddresses, namedInterface } from '../../src/node/addresses/interfaces.js'
import { DataRoute } from '../../src/node/network/data-route.js'

const at = namedInterface('127.0.0.1', 4, interfaceAddresses())
const [GROUP, HERE, ALIAS, FAR] = ['239.1.1.1', '127.0.0.1', '127.0.0.2', '203.0.113.9'].map(address => ({
  address,
  port: 1,
}))

// biome-ignore format: one case a line
test.each([
  { name: 'to other hosts does not loop back', members: [FAR], to: [GROUP], loops: false },
  { name: 'is copied for this host', members: [FAR, HERE], to: [GROUP, HERE], loops: false },
  { name: 'within a host is not multicast', members: [HERE], to: [HERE] },
  { name: 'loops back for a member on this host that takes no copies', members: [FAR, HERE], takesCopies: false, to: [GROUP] },
  { name: 'loops back for another address of this host', members: [FAR, ALIAS], to: [GROUP] },
  { name: 'loops back on Windows', system: 'win32', members: [FAR, HERE], to: [GROUP] },
  { name: 'avoids a lasting backlog on Windows', system: 'win32', backlogMs: 101, members: [FAR, HERE], to: [FAR, HERE] },
])('data $name, and control packets reach all', ({ system = 'darwin', members, takesCopies = true, backlogMs = 0, to, loops = true }) => {
  const { platform } = process
  onTestFinished(() => void Object.defineProperty(process, 'platform', { value: platform }))
  Object.defineProperty(process, 'platform', { value: system })
  const settings = [true]
  const route = new DataRoute({ setMulticastLoopback: (on: boolean) => settings.push(on) } as unknown as Socket, at, [GROUP])
  route.setMembers(members, takesCopies)
  expect([route.prepare(true, backlogMs), settings.at(-1)]).toEqual([to, loops])
  expect([route.prepare(false, backlogMs), settings.at(-1)]).toEqual([[GROUP], true])
})
