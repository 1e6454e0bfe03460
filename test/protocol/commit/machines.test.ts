import { expect, test } from 'vitest'
import { outcomeOf } from '../../../src/protocol/commit/decision.js'
import { ThreePhaseCommit } from '../../../src/protocol/commit/three-phase.js'
import { type CommitStep, TwoPhaseCommit } from '../../../src/protocol/commit/two-phase.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { byTier } from '../../tier.js'

const NAMES = [...'abcd']
const RUNS = byTier(1_000, 10_000, 250_000)

/** The machines alone: nothing arbitrates between their decisions. `a` is the coordinator. */
class Sites {
  readonly pool: { from: string; to: string; step: CommitStep }[] = []
  readonly at: Record<string, TwoPhaseCommit> = {}

  constructor(Machine: typeof TwoPhaseCommit, names = NAMES) {
    for (const from of names) {
      const send = (to: string, step: CommitStep) => void this.pool.push({ from, to, step })
      const announce = (step: CommitStep) => names.filter(to => to !== from).map(to => send(to, step))
      this.at[from] = new Machine(from, names, { send, announce })
    }
  }

  /** 'ab ba' delivers what a has sent to b, and then what b has sent to a. */
  deliver(links: string): void {
    for (const [from, to] of links.split(' '))
      for (const message of this.pool.filter(each => each.from === from && each.to === to))
        this.at[to].receive(from, this.pool.splice(this.pool.indexOf(message), 1)[0].step)
  }

  get outcomes(): string[] {
    return [...new Set(Object.values(this.at).flatMap(({ decision }) => (decision ? outcomeOf(decision) : [])))]
  }
}

function explore(Machine: typeof TwoPhaseCommit, isPartitioned: boolean): string[] {
  const found = new Set<string>()
  for (let seed = 1; seed <= RUNS; seed++) {
    const random = new SeededRandom(seed)
    const sites = new Sites(Machine)
    const side = Object.fromEntries(NAMES.map(name => [name, 'main']))
    const dead = new Set<string>()
    const tasks = NAMES.map((name): [string, () => void] => [
      name,
      () => sites.at[name].vote(random.chance(0.05) ? ['refused', name, ''] : undefined),
    ])
    while (tasks.length + sites.pool.length > 0) {
      const pick = random.below(tasks.length + sites.pool.length)
      if (pick < tasks.length) {
        const [[name, task]] = tasks.splice(pick, 1)
        if (!dead.has(name)) task()
      } else {
        const [{ from, to, step }] = sites.pool.splice(pick - tasks.length, 1)
        if (!dead.has(to) && (dead.has(from) ? random.chance(0.5) : side[from] === side[to]))
          sites.at[to].receive(from, step)
      }
      if (!random.chance(0.1)) continue
      const victim = random.pick([NAMES.find(name => side[name] === 'main') ?? 'a', random.pick(NAMES)])
      if (side[victim] !== 'main') continue
      side[victim] = victim
      if (!isPartitioned) dead.add(victim)
      for (const name of NAMES.filter(name => name !== victim))
        tasks.push([name, () => sites.at[name].suspect(victim)], [victim, () => sites.at[victim].suspect(name)])
    }
    for (const outcome of sites.outcomes) found.add(sites.outcomes.length > 1 ? 'split' : outcome)
    if (NAMES.some(name => !dead.has(name) && !sites.at[name].decision)) found.add('blocked')
  }
  return [...found].sort()
}

test('with crashes, two-phase commit blocks and three-phase commit does not', { tags: 'slow' }, () => {
  expect(explore(TwoPhaseCommit, false)).toEqual(['aborted', 'blocked', 'committed'])
  expect(explore(ThreePhaseCommit, false)).toEqual(['aborted', 'committed'])
})

test('with partitions, three-phase commit splits and two-phase commit does not', { tags: 'slow' }, () => {
  expect(explore(TwoPhaseCommit, true)).toEqual(['aborted', 'blocked', 'committed'])
  expect(explore(ThreePhaseCommit, true)).toEqual(['aborted', 'committed', 'split'])
})

/** All have voted yes, and the coordinator's *precommit* is on its way. */
function precommitting(): Sites {
  const sites = new Sites(ThreePhaseCommit, [...'abc'])
  for (const site of Object.values(sites.at)) site.vote()
  sites.deliver('ba ca')
  return sites
}

test('the precommit of a replaced leader is ignored (P1)', () => {
  const sites = precommitting()
  sites.at.b.suspect('a')
  sites.deliver('bc cb ac')
  for (const dead of 'ab') sites.at.c.suspect(dead)
  expect(sites.outcomes).toEqual(['aborted'])
})

test('a new leader precommits the others before it commits (P2)', () => {
  const sites = precommitting()
  sites.deliver('ab')
  sites.at.b.suspect('a')
  sites.deliver('bc cb')
  for (const dead of 'ab') sites.at.c.suspect(dead)
  expect(sites.outcomes).toEqual(['aborted'])
})

test('a site with the outcome answers precommit with it (P3)', () => {
  const sites = precommitting()
  sites.deliver('ab ac ba ca')
  sites.at.b.suspect('a')
  sites.deliver('bc cb ac bc cb')
  expect(sites.at.b.decision).toBe('committed')
})
