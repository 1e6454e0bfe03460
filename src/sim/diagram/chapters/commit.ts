import type { Protocol } from '../../../commit/decision.js'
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
    'stock and payments lock their parts of an order and vote yes, but shop, the coordinator, crashes before it has the votes. ' +
    'Two-phase commit blocks until shop is back, three seconds later. ' +
    'In three-phase commit the survivors abort, and in group commit they see each other’s votes and commit.',
  focus: ['commit'],
  scripts: {
    'Two-phase commit': seed => perform(seed, 'two-phase'),
    'Three-phase commit': seed => perform(seed, 'three-phase'),
    'Group commit': seed => perform(seed, 'group'),
  },
}

async function perform(seed: number, protocol: Protocol): Promise<Scene> {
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
    joined: (group, lane) => {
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
  await sim.run(2)
  scene.crash(COORDINATOR)
  await sim.run(DOWN_MS)
  await sim.until(scene.start(COORDINATOR))
  await sim.until(open(COORDINATOR))
  await sim.runUntil(() => finished === PARTICIPANTS.length)
  await sim.run(EPILOGUE_MS)
  return scene
}
