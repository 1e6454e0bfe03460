// @module-tag slow

import { randomBytes } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { type Group, type JoinOptions, join, openObserver } from 'tutti'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { freeRange } from '../ports.js'
import { warningsOf } from '../warnings/warnings.js'
import { fakeDns } from './fake-dns.js'

const groups: Group[] = []
afterEach(() => Promise.allSettled(groups.splice(0).map(group => group.leave())))

async function start(port: number, peers: JoinOptions['peers'], options: JoinOptions = {}): Promise<Group> {
  const group = await join('shop', { interface: '127.0.0.1', port, peers, failureTimeoutMs: 10_000, ...options })
  groups.push(group)
  return group
}

const at = (...ports: number[]): string[] => ports.map(port => `127.0.0.1:${port}`)

test('`join` waits for an unknown name and says so, until the name appears or the signal aborts', async () => {
  const { records } = fakeDns({})
  const stop = new AbortController()
  const waiting = vi.fn()
  const late = start(freeRange(), 'orders', { waiting })
  const mistyped = start(freeRange(), 'odrers', { signal: stop.signal })
  const throwing = start(freeRange(), 'orders', { waiting: () => JSON.parse('') })
  await expect(throwing).rejects.toMatchObject({ code: 'ERR_TUTTI_LISTENER' })
  await expect.poll(() => warningsOf('TUTTI_WAITING')).toEqual([expect.stringContaining('"odrers" cannot be found')])
  await expect
    .poll(() => waiting.mock.calls)
    .toEqual([[{ call: 'join', reason: 'peers', members: [], remedy: expect.stringContaining('"orders"') }]])
  stop.abort()
  await expect(mistyped).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
  records.orders = ['127.0.0.1']
  expect((await late).view.members).toHaveLength(1)
})

test('two pairs merge when their lists grow, and an observer follows its list', async () => {
  const ports = [freeRange(), freeRange()]
  const lists = ports.map(port => at(port))
  const pair = async (i: number) => [await start(ports[i], () => lists[i]), await start(ports[i], async () => lists[i])]
  const members = (await Promise.all([pair(0), pair(1)])).flat()
  expect(members.map(({ view }) => view.members.length)).toEqual([2, 2, 2, 2])
  let observed = at(freeRange())
  const observer = await openObserver('shop', { interface: '127.0.0.1', peers: () => observed })
  onTestFinished(() => observer.close())
  const reports = vi.fn()
  observer.on('report', reports)
  lists[0] = lists[1] = observed = at(...ports)
  await expect.poll(() => members.map(({ view }) => view.members.length)).toEqual([4, 4, 4, 4])
  await expect.poll(() => observer.survey() ?? reports.mock.calls.length).toBeGreaterThan(0)
})

test.each([
  ['plain', {}],
  ['sealed', { secret: randomBytes(32), faults: 'loss=0' }],
])('a peer outside the view gets heartbeats, but no %s messages', async (_, options) => {
  const outsider = createSocket('udp4').bind(0, '127.0.0.1')
  onTestFinished(() => void outsider.close())
  await once(outsider, 'listening')
  const port = freeRange()
  const senior = await start(port, at(port), options)
  // It sends no beacons, and the outsider is in its list alone.
  const junior = await start(port, at(port, outsider.address().port), options)
  const sizes: number[] = []
  outsider.on('message', ({ length }) => sizes.push(length))
  const received = once(senior, 'message')
  await junior.send(new Uint8Array(1_000))
  await received
  await once(outsider, 'message')
  await once(outsider, 'message')
  expect(Math.max(...sizes)).toBeLessThan(1_000)
})
