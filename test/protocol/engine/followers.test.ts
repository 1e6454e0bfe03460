import { expect, test } from 'vitest'
import { BorrowedLease } from '../../../src/protocol/membership/leases/borrowed-lease.js'
import { FEATURES } from '../../../src/wire/features.js'
import { Harness } from './harness.js'

/** The core is abc. */
function largeGroup() {
  const net = new Harness({ config: { profile: { features: FEATURES, votersMax: 3 } } })
  const members = [...'abcdef'].flatMap(name => {
    const started = net.start(name)
    net.run(500)
    return started
  })
  return { net, members }
}

test('a borrowed lease counts from the request, however late the answer arrives', () => {
  const lease = new BorrowedLease(3, [0, 1, 2], 0)
  lease.onGranted({ stamp: 100, ms: 500 }, 400)
  expect(lease.untilMs).toBe(600)
})

test('a voter that has promised a ballot lends no lease', () => {
  const { net } = largeGroup()
  net.loses = ({ is, from }) => is === 'promise' && from === 'f'
  net.sent.length = 0
  net.start('g')
  net.until(() => net.sent.some(({ is }) => is === 'promise'))
  net.sent.length = 0
  net.run(800)
  const kinds = new Set(net.sent.map(({ is }) => is))
  expect([kinds.has('renew'), kinds.has('lease')]).toEqual([true, false])
})

test('the cut includes a packet that one follower alone has from a dead sender', () => {
  const { net, members } = largeGroup()
  const [e] = members.splice(4, 1)
  net.loses = ({ from, to }) => from === 'e' && to !== 'd'
  e.send('last words')
  net.run(2)
  net.crash('e')
  net.until(() => members.every(({ view }) => view === 'a b c d f'))
  for (const { log } of members) expect(log).toContain('e: last words')
})

test('followers pass a decision on that all living voters have missed', { tags: 'slow' }, () => {
  const { net, members } = largeGroup()
  const [, , c, d, , f] = members
  net.loses = ({ is, from, to }) => is === 'decide' && from === 'a' && to !== 'd'
  f.leave(net.nowMs)
  net.until(() => d.view === 'a b c d e')
  for (const name of 'ab') net.crash(name)
  net.until(() => c.view === 'a b c d e')
  expect(c.engine.view.id).toBe(d.engine.view.id)
})
