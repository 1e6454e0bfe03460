// @module-tag slow

import {
  backpressureWorkload,
  byzantineWorkload,
  type ClusterOptions,
  entriesWorkload,
  loadRelease,
  outagesWorkload,
  recoveryWorkload,
  runWorkload,
  shardsWorkload,
  stateWorkload,
  streamsWorkload,
  topicsWorkload,
  type Workload,
} from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { type Ability, lacks } from '../../src/sim/abilities.js'
import {
  buildRelease,
  hasRelease,
  RELEASES,
  RELEASES_WITH_SERVERS,
  V0_1,
  V0_2,
  V0_3,
  V0_4,
  V0_5,
  V0_6,
  V0_7,
  V0_8,
  V0_9,
  V0_10,
} from '../compat/release.js'

const timeout = 120_000

const ABILITIES: readonly Ability[] = [
  'entries',
  'ifAvailable',
  'parking',
  'presence',
  'reconfigure',
  'recovery',
  'shards',
  'streams',
  'topics',
]

type WorkloadOf = (options: ClusterOptions) => Workload

async function figuresOf(workloadOf: WorkloadOf, options: ClusterOptions = {}): Promise<Record<string, number>> {
  const release = await loadRelease(buildRelease(V0_3))
  const { failed, figures } = await runWorkload(workloadOf({ ...options, release, congested: false }), 1, 1)
  // Alone, 0.3 is the negative control.
  if (options.upgrade !== false) expect(failed).toEqual([])
  return figures
}

describe.runIf(RELEASES.every(commit => hasRelease(commit)))('workloads with an older build', () => {
  test.each([
    [V0_1, ABILITIES],
    [V0_2, ABILITIES],
    [V0_3, []],
    [V0_4, []],
    [V0_5, []],
    [V0_6, []],
    [V0_7, []],
    [V0_8, []],
    [V0_9, []],
    [V0_10, []],
  ] as const)('know what %s lacks', { timeout }, async (commit, lacking) => {
    const release = await loadRelease(buildRelease(commit))
    expect(ABILITIES.filter(ability => lacks(release, ability))).toEqual(lacking)
  })

  test.each<[string, WorkloadOf]>([
    ['topics', options => topicsWorkload({ ...options, logs: false, servers: 3 })],
    ['streams', streamsWorkload],
    ['shards', options => shardsWorkload({ ...options, logs: false, servers: 3 })],
    ['entries', entriesWorkload],
    ['state', stateWorkload],
    ['outages', options => outagesWorkload({ ...options, logs: false, servers: 3 })],
    ['byzantine', options => byzantineWorkload({ ...options, logs: false, members: 4 })],
  ])('%s holds beside 0.3', { timeout }, async (_, workloadOf) => {
    expect((await figuresOf(workloadOf))['processes of the older release']).toBeGreaterThan(0)
  })

  test.each<[string, WorkloadOf]>([
    ['calls: retain', topicsWorkload],
    ['writers: finished', streamsWorkload],
    ['leases of shards', shardsWorkload],
    ['event: expired', entriesWorkload],
  ])('members of 0.3 alone reach "%s"', { tags: 'soak', timeout }, async (figure, workloadOf) => {
    expect((await figuresOf(workloadOf, { upgrade: false }))[figure]).toBeGreaterThan(0)
  })

  describe.each(RELEASES_WITH_SERVERS)('an upgrade of three servers with logs from %s', commit => {
    test.each<[string, WorkloadOf]>([
      ['state', stateWorkload],
      ['recovery', recoveryWorkload],
      ['outages', outagesWorkload],
    ])('keeps the guarantees of %s', { tags: 'soak' }, async (_, workloadOf) => {
      const release = await loadRelease(buildRelease(commit))
      const { failed, figures } = await runWorkload(workloadOf({ release, servers: 3, logs: true }), 1, 10)
      expect(failed).toEqual([])
      expect(figures['processes of the older release']).toBeGreaterThan(0)
    })
  })

  test('backpressure holds 0.3 to all its guarantees', { timeout }, async () => {
    const release = await loadRelease(buildRelease(V0_3))
    expect(backpressureWorkload({ release }).guarantees).toEqual(backpressureWorkload().guarantees)
  })
})
