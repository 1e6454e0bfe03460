import { expect, test } from 'vitest'
import { SilentHosts } from '../../src/node/network/silent-hosts.js'

const at = (host: number) => ({ address: `10.0.0.${host}`, port: 7475 })
const open = () => new SilentHosts('10.0.0.1')

test('a host without a member is silent unless it was heard lately, and this host never is', () => {
  const hosts = open()
  const targets = [at(1), at(2), at(3), { address: '127.0.0.2', port: 7475 }]
  hosts.onHeard({ ...at(2), port: 7480 }, 0)
  expect(hosts.answering(targets, 1_000)).toEqual(targets.toSpliced(2, 1))
  expect(hosts.answering(targets, 2_000)).toEqual(targets.toSpliced(1, 2))
})

test('the host of a member is silent only while it leaves a probe unanswered', () => {
  const hosts = open()
  hosts.setMembers([at(2)])
  hosts.prune(60_000)
  hosts.admitProbe(at(2), 60_000)
  hosts.admitProbe(at(2), 60_300)
  expect([60_300, 60_400].map(nowMs => hosts.isSilent(at(2), nowMs))).toEqual([false, true])
  hosts.onHeard(at(2), 60_500)
  expect(hosts.isSilent(at(2), 90_000)).toBe(false)
})

test.each([1, 3, 20])('%i silent hosts hold less than half a send buffer, and each is still searched', count => {
  const hosts = open()
  const targets = Array.from({ length: count }, (_, i) => at(i + 2))
  const sent: { to: object; traffic: string; atMs: number }[] = []
  for (let atMs = 0; atMs < 12_000; atMs += 10) {
    if (atMs % 1_000 === 0) hosts.prune(atMs)
    hosts.answering(targets, atMs)
    const traffic = atMs % 400 === 0 ? 'search' : 'view'
    for (const to of targets) if (hosts.admit(to, traffic, 300, atMs)) sent.push({ to, traffic, atMs })
  }
  for (let fromMs = 0; fromMs <= 9_000; fromMs += 1_000) {
    const queued = sent.filter(({ atMs }) => atMs >= fromMs && atMs < fromMs + 3_000)
    expect(queued.length * 1_280).toBeLessThan(212_992)
    expect(new Set(queued.filter(({ traffic }) => traffic === 'search').map(({ to }) => to)).size).toBe(count)
  }
})

test('while the link is down, only this host gets packets and probes', () => {
  const hosts = open()
  hosts.onHeard(at(2), 0)
  hosts.isLinkDown = true
  expect(hosts.answering([at(1), at(2)], 0)).toEqual([at(1)])
  expect([hosts.admit(at(2), 'search', 100, 0), hosts.admitProbe(at(2), 0), hosts.admitProbe(at(1), 0)]).toEqual([
    false,
    false,
    true,
  ])
})
