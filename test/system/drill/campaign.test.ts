// @module-tag slow

import { afterAll, beforeAll, describe, test } from 'vitest'
import { EVERY_CASE } from '../../tier.js'
import { drill } from './drill.js'
import type { Fault } from './fault.js'
import { Installation } from './installation.js'
import { HOSTS, type Layout, type Program } from './layout.js'
import { reportOf } from './report.js'
import type { Schedule } from './schedule.js'
import { whyNoSite } from './site.js'

/** These schedules are written out, because any change of the generator changes what a seed does. */
function scheduleWith(program: Program, traits: Partial<Layout>, faults: (Fault | Fault[])[]): Schedule {
  const hosts = [...HOSTS, ...({ served: [1, 2], ledger: [0] }[program] ?? [])]
  const members = hosts.map((host, i) => ({
    name: 'abcde'[i],
    host,
    hasKoffi: host !== 2,
    isMasqueraded: program === 'served' && i === HOSTS.length,
  }))
  const plain = { absentHosts: 0, roamingHosts: HOSTS, isSnooping: false, hasContainers: false, limitsIcmp: false }
  // The second fault of a pair hits the recovery from the first.
  const episodes = faults.map(each =>
    [each].flat().map((fault, i) => ({ fault, hitsRecovery: i > 0, afterMs: 300 * i, forMs: 2_000 })),
  )
  return { seed: 0, seconds: 0, layout: { program, members, ...plain, ...traits }, episodes }
}

const SCHEDULES = [
  scheduleWith('production', { absentHosts: 3 }, [
    { kind: 'firewall', host: 1, incoming: 'reject', outgoing: 'drop' },
    { kind: 'carrier', hosts: HOSTS },
    { kind: 'damage', members: ['a'], damage: 'corrupted', share: 0.5 },
  ]),
  scheduleWith('lan', { isSnooping: true }, [
    { kind: 'forgetful-switch', hosts: [2] },
    { kind: 'carrier', hosts: HOSTS },
    { kind: 'address-changed', host: 1 },
    { kind: 'pause', members: ['a'] },
    { kind: 'firewall', host: 2, incoming: 'accept', outgoing: 'drop' },
  ]),
  scheduleWith('served', {}, [
    { kind: 'kill', members: ['a', 'b', 'c'] },
    { kind: 'reboot', host: 1 },
    { kind: 'new-disks', members: ['a', 'b', 'c'], consumer: 'd' },
  ]),
  scheduleWith('ledger', {}, [
    { kind: 'kill', members: ['b'] },
    [
      { kind: 'damage', members: ['c'], damage: 'corrupted', share: 0.5 },
      { kind: 'carrier', hosts: [2] },
    ],
  ]),
  scheduleWith('transfers', {}, [
    [
      { kind: 'kill', members: ['a', 'b'] },
      { kind: 'kill', members: ['a'] },
    ],
  ]),
]

describe.runIf(whyNoSite() === undefined)('the drill (root)', () => {
  let installation: Installation
  beforeAll(() => {
    installation = new Installation()
  })
  afterAll(() => installation?.remove())

  // One at a time: eleven members that start together on two slow cores miss the bound on recovery.
  test.for(EVERY_CASE ? SCHEDULES : SCHEDULES.slice(0, 3))(
    '$layout.program survives a short schedule',
    async (schedule, { expect }) => {
      const outcome = await drill(schedule, installation.folder)
      expect(outcome.violations, reportOf(outcome)).toEqual([])
    },
  )
})
