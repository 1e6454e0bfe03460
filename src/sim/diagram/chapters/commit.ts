import type { Protocol } from '../../../protocol/commit/decision.js'
import { type Transactions, transactions } from '../../../recipes/transactions.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS } from './chapter.js'

const LANES = ['shop', 'stock', 'payments']
const [COORDINATOR, ...PARTICIPANTS] = LANES
const DOWN_MS = 3_000

export const commit: Chapter = {
  name: 'commit',
  tab: 'Commit',
  title: 'The coordinator of a transaction crashes',
  text:
    'stock and payments lock their parts of an order and vote “ready”. Then the coordinator, shop, crashes. ' +
    'Two-phase commit blocks until shop is back. ' +
    'In group commit (commit by atomic multicast), all members see every vote, so the survivors can decide. ' +
    'In three-phase commit, the survivors commit if one of them has seen “precommit”, and abort otherwise. ' +
    'Each diagram has its own time scale.',
  focus: ['commit'],
  hasOwnAxes: true,
  selected: PARTICIPANTS[0],
  scripts: {
    'Two-phase commit': seed => perform(seed, 'two-phase'),
    'Group commit': seed => perform(seed, 'group'),
    'Three-phase: crash before precommit': seed => perform(seed, 'three-phase'),
    'Three-phase: crash after precommit': seed => perform(seed, 'three-phase', true),
  },
}

async function perform(seed: number, protocol: Protocol, precommits = false): Promise<Scene> {
  const locked = new Set<string>()
  const outcomes = new Set<string>()
  let lockedMs: number | undefined
  let heldMs = 0
  const scene: Scene = new Scene({
    seed,
    score: mark => {
      if (locked.size > 0) heldMs = mark.atMs - lockedMs!
      if (mark.kind === 'state' && mark.state === 'holding') {
        lockedMs ??= mark.atMs
        locked.add(mark.lane)
      }
      if (mark.kind === 'note' && locked.delete(mark.lane)) outcomes.add(mark.label)
      return [
        { label: 'Locked for', value: `${(heldMs / 1000).toFixed(1)} s` },
        { label: 'Outcome', value: [...outcomes].join(' and ') || '–' },
      ]
    },
    onJoined: (group, lane) => {
      group.on('blocked', reason => {
        if (reason === 'commit' && scene.lanes.get(lane) === 'holding') scene.enter(lane, 'blocked')
      })
    },
  })
  const { sim, groups, lanes } = scene
  let finished = 0
  const open = (lane: string): Promise<Transactions> => {
    const finish = (outcome: string) => (): void => {
      finished++
      scene.learn(lane, known => known.take({ protocol: 'commit', round: '', phase: outcome.toUpperCase() }))
      scene.note(lane, outcome, outcome === 'commit' ? 'good' : 'bad')
      scene.enter(lane, 'running')
    }
    const participant = {
      prepare: () => scene.enter(lane, 'holding'),
      commit: finish('commit'),
      abort: finish('abort'),
    }
    return transactions(groups.get(lane)!, 'orders', lane === COORDINATOR ? undefined : participant, { protocol })
  }
  await scene.form(LANES, PARTICIPANTS[0])
  const [orders] = await sim.until(Promise.all(LANES.map(open)))
  await scene.begin()
  await sim.run(2)
  // The call never returns, because its process is killed.
  void orders.transaction({ stock: 1, payments: 1 })
  await sim.runUntil(() => PARTICIPANTS.every(lane => lanes.get(lane) === 'holding'))
  if (precommits) {
    let hasSent = false
    // It reaches only one participant, so the other one has to ask.
    scene.loses = ({ lane, label }, to) => {
      hasSent ||= label === 'precommit'
      return hasSent && lane === COORDINATOR && to === PARTICIPANTS[0]
    }
    await sim.runUntil(() => hasSent)
  }
  await sim.run(2)
  scene.loses = () => false
  scene.crash(COORDINATOR)
  const backMs = sim.nowMs + DOWN_MS
  await sim.runUntil(() => finished === PARTICIPANTS.length || sim.nowMs >= backMs)
  if (finished === 0) await sim.until(scene.start(COORDINATOR).then(() => open(COORDINATOR)))
  await sim.runUntil(() => finished === PARTICIPANTS.length)
  await sim.run(EPILOGUE_MS)
  return scene
}
