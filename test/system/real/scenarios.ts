import { randomInt } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Place, Troupe } from '../lab/troupe.js'

/** A fault in a group under traffic. Afterwards, all running processes should be members, and no others. */
export interface Scenario {
  readonly name: string
  readonly places: readonly Place[]
  readonly sizes: readonly number[]
  readonly lossPercent?: number
  readonly guests?: number
  /** Sizes and places that the FULL run uses. */
  readonly full?: readonly string[]
  /** Number of live members that the group has to exclude. Default: none. */
  readonly exclusions?: (size: number) => number
  /** The members only start; there is no fault. */
  readonly isStart?: boolean
  play(troupe: Troupe): Promise<void>
}

export interface Outcome {
  /** Time from the end of the fault, or from the start of the members, until all running members share one view. */
  readonly settledMs: number
  /** The highest number of views at one member. */
  readonly views: number
  readonly exclusions: number
  /** Number of view changes in which a member fetched missing packets, at all running members. */
  readonly fills: number
  /** Number of ballots that were given up for later ones, at all running members. */
  readonly outbid: number
  readonly messages: number
  readonly faults: readonly string[]
}

const BOTH: readonly Place[] = ['loopback', 'namespaces']
const NETWORK: readonly Place[] = ['namespaces']
const BEFORE_MS = 500
const AFTER_MS = 500
const CUT_MS = 4_000
/** Number of joiners that are killed in one group. */
const JOINERS = 6

export const scenarios: readonly Scenario[] = [
  {
    name: 'ten start at once',
    places: ['loopback'],
    sizes: [10],
    isStart: true,
    play: async () => {},
  },
  {
    name: 'ten start at once, 10 % loss',
    places: ['loopback'],
    sizes: [10],
    lossPercent: 10,
    full: ['10 loopback'],
    isStart: true,
    play: async () => {},
  },
  {
    name: 'no member fails, 10 % loss',
    places: BOTH,
    sizes: [4, 8],
    lossPercent: 10,
    play: () => delay(2_000),
  },
  {
    name: 'kill -9 of the coordinator, 10 % loss',
    places: BOTH,
    sizes: [4, 8],
    lossPercent: 10,
    full: ['4 loopback'],
    play: async troupe => troupe.crash(troupe.seniority[0]),
  },
  {
    name: 'kill -9 of a member, 10 % loss',
    places: BOTH,
    sizes: [4, 8],
    lossPercent: 10,
    play: async troupe => troupe.crash(anyOf(troupe.seniority.slice(1))),
  },
  {
    name: 'kill -9 of two of five at once',
    places: BOTH,
    sizes: [5],
    play: async troupe => {
      const [first, ...others] = troupe.seniority
      const second = anyOf(others)
      // In half of the rounds, the coordinator is one of them.
      troupe.crash(second, randomInt(2) === 0 ? first : anyOf(others.filter(name => name !== second)))
    },
  },
  {
    name: 'kill -9 while joining',
    places: BOTH,
    sizes: [4, 8],
    guests: 1,
    play: async troupe => {
      for (let i = 0; i < JOINERS; i++) await killJoiner(troupe, JOINS[i % JOINS.length])
    },
  },
  {
    name: 'restart of a member at once, with the same name',
    places: BOTH,
    sizes: [4, 8],
    play: async troupe => {
      const name = anyOf(troupe.seniority.slice(1))
      troupe.crash(name)
      troupe.start(name)
    },
  },
  {
    name: 'restart of the coordinator at once',
    places: BOTH,
    sizes: [4, 8],
    play: async troupe => {
      const name = troupe.seniority[0]
      troupe.crash(name)
      troupe.start(name)
    },
  },
  {
    name: 'rolling restart: each member twice, as soon as the last one has joined, by kill -9 or SIGTERM',
    places: ['loopback'],
    sizes: [3, 5],
    play: async troupe => {
      const names = troupe.seniority
      for (const [i, name] of [...names, ...names.toReversed()].entries()) {
        if (i % 2 === 0) troupe.crash(name)
        else await troupe.dismiss(name, 'SIGTERM')
        await troupe.start(name).first('view')
      }
    },
  },
  {
    name: 'kill -9 of the sequencer while members join, leave and restart, 5 % loss',
    places: BOTH,
    sizes: [4],
    lossPercent: 5,
    guests: 1,
    full: ['4 loopback'],
    play: async troupe => {
      const [sequencer, leaver] = troupe.seniority
      troupe.start('guest')
      await delay(randomInt(200))
      troupe.crash(sequencer)
      await troupe.dismiss(leaver)
      troupe.start(sequencer)
      await troupe.inOneView()
      troupe.crash(troupe.seniority[0])
      troupe.start(leaver)
    },
  },
  {
    name: 'two halves separated for a while',
    places: NETWORK,
    sizes: [4, 8],
    exclusions: size => size / 2,
    play: async troupe => {
      const names = shuffled(troupe.seniority)
      await split(troupe, names.slice(0, names.length / 2), names.slice(names.length / 2))
    },
  },
  {
    // No part has a quorum, so all members wait, and then continue with the same incarnations.
    name: 'three parts separated for a while',
    places: NETWORK,
    sizes: [5, 8],
    full: ['5 namespaces'],
    play: async troupe => {
      const names = shuffled(troupe.seniority)
      await split(troupe, ...[0, 1, 2].map(part => names.filter((_, i) => i % 3 === part)))
    },
  },
]

/** Plays a scenario once, and checks the trace of all processes. */
export async function play(scenario: Scenario, troupe: Troupe): Promise<Outcome> {
  let faultMs = performance.now()
  await troupe.assemble()
  let settledMs = performance.now()
  troupe.send()
  if (!scenario.isStart) {
    await delay(BEFORE_MS)
    await scenario.play(troupe)
    faultMs = performance.now()
    await troupe.inOneView()
    settledMs = performance.now()
  }
  await delay(AFTER_MS)
  troupe.stopSending()
  await troupe.allDeliverAll()
  await troupe.inOneView(5)
  const faults = await troupe.faults()
  const stats = await Promise.all(troupe.running.map(member => member.stats()))
  const count = (event: string) => Math.max(...troupe.lives.map(member => member.of(event).length))
  const outcome = {
    settledMs: settledMs - faultMs,
    views: count('view'),
    exclusions: troupe.exclusions,
    fills: stats.reduce((sum, each) => sum + each.fills, 0),
    outbid: stats.reduce((sum, each) => sum + each.ballotsOutbid, 0),
    messages: count('message'),
    faults,
  }
  await troupe.leave()
  return outcome
}

/** Moments at which a joiner is killed: up to `withinMs` after one of the steps of joining. */
const JOINS = [
  // While it looks for the group, requests to join, and the members decide.
  { from: 'its start', more: [], withinMs: 500 },
  // It is a member since its first view, but has no vote before the second.
  { from: 'its view', more: [], withinMs: 120 },
  // `expect` is out of reach, so the joiner is `ready` but never has a `view` event.
  { from: 'ready', more: ['--expect', '100'], withinMs: 200 },
] as const

async function killJoiner(troupe: Troupe, { from, more, withinMs }: (typeof JOINS)[number]): Promise<void> {
  const joiner = troupe.start('joiner', more)
  if (from === 'its view') await troupe.until('the joiner has a view', () => joiner.of('view').length > 0, 10)
  if (from === 'ready') await troupe.until('the joiner is ready', () => joiner.of('ready').length > 0, 10)
  await delay(randomInt(withinMs))
  troupe.crash('joiner')
  await troupe.inOneView()
}

async function split(troupe: Troupe, ...parts: readonly (readonly string[])[]): Promise<void> {
  troupe.split(...parts)
  await delay(CUT_MS)
  troupe.hosts!.unblock()
}

function anyOf<T>(items: readonly T[]): T {
  return items[randomInt(items.length)]
}

function shuffled<T>(items: readonly T[]): T[] {
  return items
    .map(item => ({ item, place: Math.random() }))
    .sort((a, b) => a.place - b.place)
    .map(({ item }) => item)
}
