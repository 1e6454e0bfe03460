import type { Group } from 'tutti'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'
import { listen } from '../setup/world.js'
import { casesByTier } from '../tier.js'

/**
 * Two lineages meet while processes pause, leave, or lose a quorum: the live members continue. Each of these schedules once
 * blocked live members for ever.
 */

type Members = Record<string, Group>

/** Members on two sides of a partition, each side with its own lineage. The older one wins a tie. */
async function sides(
  left: readonly string[],
  right: readonly string[],
  older: 'left' | 'right',
  nth: number,
): Promise<{ sim: Simulation; members: Members; heal: () => void }> {
  const sim = new Simulation({ seed: nth + 1 })
  const heal = sim.partition(left, right)
  const members: Members = {}
  for (const name of older === 'left' ? [...left, ...right] : [...right, ...left])
    members[name] = await sim.join('orders', { name })
  await sim.run(2_000)
  for (const group of Object.values(members)) listen(group)
  return { sim, members, heal }
}

/** Waits until these members share a view, and until each has sent a safe message. */
async function expectToContinue(sim: Simulation, members: Members, names: readonly string[]): Promise<void> {
  const [first, ...others] = names.map(name => members[name])
  await sim.runUntil(() => others.every(({ view }) => view.lineage === first.view.lineage && view.id === first.view.id))
  await sim.until(Promise.all(names.map(name => members[name].send('goes on', { safe: true }))), 5_000)
}

/** Calls `act` when member `name` next takes that step. */
function atNext(sim: Simulation, step: Parameters<Simulation['onStep']>[0], name: string, act: () => void): void {
  const forget = sim.onStep(step, member => {
    if (member !== name) return
    forget()
    act()
  })
}

describe.each(casesByTier([0, 1, 2], [0]))('in world %i', nth => {
  test('a member accepts an invitation only while it has a reason to, so two lineages never end for each other', {
    tags: 'slow',
  }, async () => {
    // 1. a has no quorum, and requests to join m's lineage. 2. m pauses. 3. a's lineage regains its quorum, and is the one that
    // continues. 4. m resumes, requests to join a's lineage, and reads a's old request.
    const { sim, members, heal } = await sides(['a', 'b', 'c'], ['m'], 'left', nth)
    const endRestart = sim.partition(['a'], ['b'], ['c'], ['m'])
    await sim.run(1_000)
    const reconnect = sim.partition(['a', 'm'], ['b'], ['c'])
    heal()
    endRestart()
    // While m is alone, it sends nothing but beacons.
    const { datagramsOut } = members.m.stats()
    await sim.runUntil(() => members.m.stats().datagramsOut > datagramsOut)
    sim.pause('m', 1_200)
    await sim.run(100)
    reconnect()
    await sim.run(5_000)
    await expectToContinue(sim, members, ['a', 'b', 'c', 'm'])
  })

  test.each([700, 10_000])(
    'a lineage does not end for one that died while its only survivor paused, %i ms',
    { tags: 'slow' },
    async ms => {
      const { sim, members, heal } = await sides(['a', 'b', 'c'], ['m', 'n', 'o'], 'right', nth)
      heal()
      let isAsleep = false
      atNext(sim, 'hail', 'm', () => {
        isAsleep = true
        sim.at(sim.nowMs, () => {
          sim.pause('m', ms)
          sim.crash('n')
          sim.crash('o')
        })
      })
      await sim.runUntil(() => isAsleep)
      await sim.run(ms + 5_000)
      await expectToContinue(sim, members, ['a', 'b', 'c', 'm'])
    },
  )

  test('a lineage does not end for an invitation that waited in a socket during a pause', {
    tags: 'slow',
  }, async () => {
    const { sim, members, heal } = await sides(['a'], ['m', 'n'], 'left', nth)
    await sim.until(members.a.send('history, so that this lineage wins'))
    heal()
    let isAsleep = false
    atNext(sim, 'invite', 'a', () => {
      isAsleep = true
      sim.pause('m', 30_000)
      sim.at(sim.nowMs + 100, () => sim.crash('a'))
    })
    await sim.runUntil(() => isAsleep)
    await sim.run(35_000)
    await expectToContinue(sim, members, ['m', 'n'])
  })

  test('a lineage does not end for an invitation that arrives long after its request', async () => {
    const { sim, members, heal } = await sides(['a'], ['m', 'n'], 'left', nth)
    await sim.until(members.a.send('history, so that this lineage wins'))
    const { lineage } = members.m.view
    sim.impair({ delayMs: [2_000, 2_000] }, { from: 'm', to: 'a' })
    sim.cut('n', 'a')
    heal()
    await sim.run(700)
    // Without further beacons, m does not renew its request.
    for (const name of 'mn') sim.cut('a', name, { multicastOnly: true })
    await sim.run(2_500)
    await expectToContinue(sim, members, ['m', 'n'])
    expect(members.m.view.lineage).toBe(lineage)
  })

  test('a member that wakes up invites no lineage before it knows that its own quorum lives', async () => {
    const { sim, members, heal } = await sides(['a'], ['m', 'n', 'o'], 'right', nth)
    await sim.until(members.m.send('history, so that this lineage wins'))
    // The request of a reaches m during its pause.
    sim.impair({ delayMs: [700, 700] }, { from: 'a', to: 'm' })
    heal()
    await sim.run(690)
    sim.pause('m', 1_000)
    for (const name of 'no') sim.crash(name, { isSilent: true })
    const inviters: string[] = []
    sim.onStep('invite', name => void inviters.push(name))
    await sim.run(1_100)
    expect(inviters).toEqual([])
  })

  test('messages within a decided cut are delivered, though the proposer leaves as the lineage ends', {
    tags: 'slow',
  }, async () => {
    const { sim, members, heal } = await sides(['a', 'b'], ['m', 'n'], 'left', nth)
    await sim.until(members.a.send('history, so that this lineage wins'))
    const received: string[] = []
    members.n.on('message', message => received.push(`${message.text()} ${message.safe}`))
    heal()
    let hasLeft = false
    let last: Promise<unknown> | undefined
    atNext(sim, 'join', 'm', () => {
      const reconnect = sim.cut('m', 'n')
      last = members.m.send('last words', { safe: true })
      atNext(sim, 'prepare', 'm', () => sim.at(sim.nowMs + 14.9, reconnect))
      members.m.leave().then(() => {
        hasLeft = true
      })
    })
    atNext(sim, 'decide', 'm', () => sim.at(sim.nowMs + 1, sim.cut('m', 'n')))
    await sim.runUntil(() => hasLeft)
    await last
    await sim.run(3_000)
    expect(received).toEqual(['last words close'])
    await expectToContinue(sim, members, ['a', 'n'])
  })
})

/** Members of one lineage, all of them voters. */
async function group(seed: number, names: readonly string[]): Promise<{ sim: Simulation; members: Members }> {
  const sim = new Simulation({ seed })
  const members: Members = {}
  for (const name of names) members[name] = await sim.join('orders', { name })
  const isWhole = ({ view }: Group) => view.members.filter(({ voter }) => voter).length === names.length
  await sim.runUntil(() => Object.values(members).every(isWhole))
  await sim.run(1_000)
  for (const member of Object.values(members)) listen(member)
  return { sim, members }
}

describe.each(casesByTier([1, 2, 3, 4, 5], [0]))('with seed %i', seed => {
  test('a member without a quorum keeps its vote while another member of its view has a quorum', {
    tags: 'slow',
  }, async () => {
    // a crashes while the switch restarts. Then b receives c and d, but c receives only b. No member can continue
    // before that link is back.
    const { sim, members } = await group(seed, ['a', 'b', 'c', 'd'])
    const reconnect = sim.cut('d', 'c')
    const endRestart = sim.partition(['a'], ['b'], ['c'], ['d'])
    await sim.run(500)
    sim.crash('a')
    await sim.run(1_500)
    endRestart()
    await sim.run(4_000)
    reconnect()
    await sim.run(1_000)
    await expectToContinue(sim, members, ['b', 'c', 'd'])
  })

  test('a decision survives though the excluded members that know it leave at once (C4)', async () => {
    const { sim, members } = await group(seed, ['a', 'b', 'c', 'd', 'e'])
    const left: Promise<void>[] = []
    for (const name of ['d', 'e']) members[name].on('excluded', () => left.push(members[name].leave()))
    const cuts = ['d', 'e'].flatMap(from => ['a', 'b', 'c'].map(to => sim.cut(from, to)))
    // From its proposal on, no packet of a reaches b and c. d and e, which the proposal excludes, vote for it.
    atNext(sim, 'accept', 'a', () => {
      for (const heal of cuts) heal()
      sim.cut('a', 'b')
      sim.cut('a', 'c')
    })
    let isOver = false
    atNext(sim, 'decide', 'a', () => {
      sim.at(sim.nowMs + 40, () => {
        isOver = true
        sim.crash('a')
        sim.heal()
      })
    })
    await sim.runUntil(() => isOver)
    await sim.run(5_000)
    await expectToContinue(sim, members, ['b', 'c'])
    expect(left).toHaveLength(2)
    await sim.until(Promise.all(left))
  })
})
