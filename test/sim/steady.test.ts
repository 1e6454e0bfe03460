import { describe, expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { runWorkload } from '../../campaigns/workload.js'
import { STEADY_CHECKERS } from '../../campaigns/workloads/steady/checkers.js'
import { steadyWorkload } from '../../campaigns/workloads/steady/run.js'
import { byTier, casesInCi, FULL } from '../tier.js'

describe('the checkers', () => {
  const site = { members: 9, hasPeers: false, disks: 0, roundTripMs: 0.4, bytesPerMs: 125_000 }
  const write = { kind: 'write', host: 'a', bytes: 100 }
  const large = { ...write, bytes: 60_000 }
  const plain = { ...write, kind: 'send', order: 'fifo', safe: false }
  const afterDrop = { calls: [{ ...plain, order: 'causal', safe: true }], finishedAtMs: 60, lastDropMs: -249 }
  const followers = { site: { ...site, hasFollowers: true } }
  const dropAt = atMs => ({ atMs, untilMs: atMs })
  const sent = (kind, bytes) => ({ [kind]: { packets: 1, bytes } })
  const broken = (step, history = {}) => {
    const steps = [{ calls: [write], atMs: 0, finishedAtMs: 1, setbacks: [], isCalm: true, packets: {}, ...step }]
    return judge(STEADY_CHECKERS, { site, steps, viewChanges: [], ...history }).violations.map(each => each.checker)
  }

  test.each([
    ['a quick call', { finishedAtMs: 11 }],
    ['a repair', { finishedAtMs: 70, setbacks: [dropAt(1)] }],
    ['a repair that is lost too', { finishedAtMs: 120, setbacks: [dropAt(1), dropAt(20)] }],
    ['a heartbeat after a lost probe', { calls: [plain], finishedAtMs: 300, setbacks: [dropAt(0), dropAt(10)] }],
    ['a pause', { finishedAtMs: 100, setbacks: [{ atMs: 0, untilMs: 80 }] }],
    ['the repair of an earlier report', afterDrop, followers],
    ['a write that waits for that repair', { ...afterDrop, calls: [write] }, followers],
    ['a slow burst', { calls: [write, write], finishedAtMs: 500 }],
    ['heartbeats', { packets: sent('heartbeat', 100_000) }],
    ['repairs after a loss', { isCalm: false, packets: sent('repair', 100_000) }],
    ['the copies for peers', { calls: [large], packets: sent('data', 500_000) }, { site: { ...site, hasPeers: true } }],
  ])('accept %s', (_, step, history) => {
    expect(broken(step, history)).toEqual([])
  })

  test.each([
    ['a stuck burst', 'steady-progress', { calls: [write, write], finishedAtMs: undefined }],
    ['a view change', 'steady-progress', {}, { viewChanges: [{ process: 'a', atMs: 5 }] }],
    ['a slow call without loss', 'explained-delay', { finishedAtMs: 12 }],
    ['a long wait for one lost packet', 'explained-delay', { finishedAtMs: 71, setbacks: [dropAt(1)] }],
    ['a call that was late before the loss', 'explained-delay', { finishedAtMs: 30, setbacks: [dropAt(20)] }],
    ['a write that waits for a heartbeat', 'explained-delay', { finishedAtMs: 100, setbacks: [dropAt(0), dropAt(10)] }],
    ['a missing probe', 'explained-delay', { calls: [plain], finishedAtMs: 100, setbacks: [dropAt(0), dropAt(9)] }],
    ['an idle heartbeat', 'explained-delay', { calls: [plain], finishedAtMs: 330, setbacks: [dropAt(0), dropAt(10)] }],
    ['a slow repair of an earlier report', 'explained-delay', { ...afterDrop, finishedAtMs: 68 }, followers],
    ['a wait for a loss that heartbeats repair', 'explained-delay', { ...afterDrop, lastDropMs: -250 }, followers],
    [
      'a FIFO message that waits for it',
      'explained-delay',
      { ...afterDrop, calls: [{ ...plain, safe: true }] },
      followers,
    ],
    ['a wait for an earlier loss without followers', 'explained-delay', afterDrop],
    ['needless repairs', 'explained-bytes', { calls: [large], packets: sent('repair', 210_000) }],
    ['costly small calls', 'explained-bytes', { packets: sent('report', 5_300) }],
  ])('catch %s', (_, checker, step, history) => {
    expect(broken(step, history)).toEqual([checker])
  })
})

const VARIANTS = [
  { members: 3, congested: false, logs: false },
  { members: 10 },
  { members: 6, votersMax: 3, sealed: true },
  { members: 9, servers: 3, logs: true, confirm: 'majority' },
]

test.each(FULL ? casesInCi(VARIANTS, [0, 3]) : VARIANTS.slice(0, 1))(
  'a stable group holds the bounds with %j',
  async options => {
    const { failed, figures } = await runWorkload(steadyWorkload(options), 1, byTier(1, 1, 20))
    expect(failed).toEqual([])
    expect(figures['lone calls']).toBeGreaterThan(50)
  },
)

test('a group cannot be smaller than its servers', async () => {
  await expect(runWorkload(steadyWorkload({ members: 3, servers: 5 }), 1, 1)).rejects.toThrow('at least 5, not 3')
})
