import { setTimeout as sleep } from 'node:timers/promises'
import { median, mediansOf, type ThroughputFigures } from './figures.js'
import type { Forked } from './forked.js'
import type { Sample, Shape, Way } from './settings.js'
import { measureShuffled } from './shuffled.js'
import { forkMembers, rates } from './throughput.js'

const TURN_SECONDS = 0.3

type Members = readonly Forked<Sample>[]

export interface Compared extends ThroughputFigures {
  /** CPU time for one delivery, relative to the first group in the same turn. */
  readonly cpuRatio: number
}

/** Groups that stay alive and send in short turns, so that a change in the machine's speed affects them alike. */
export class Contest {
  readonly #shape: Shape
  readonly #groups: Members[] = []
  readonly #turnSeconds: number

  constructor(shape: Shape, turnSeconds = TURN_SECONDS) {
    this.#turnSeconds = turnSeconds
    this.#shape = shape
  }

  async add(way: Way): Promise<void> {
    const members = forkMembers(this.#shape, way)
    this.#groups.push(members)
    await Promise.all(members.map(member => member.next()))
  }

  /** The warm-up has turns too: V8 tidies the heap of a process that rests, which would favour the first group. */
  async warmUp(seconds: number): Promise<void> {
    await this.measure(seconds)
  }

  /** The medians of each group's turns, which last `seconds` together. */
  async measure(seconds: number, senders = this.#shape.senders): Promise<Compared[]> {
    const turns = Math.max(1, Math.round(seconds / this.#turnSeconds))
    const runs: ThroughputFigures[][] = this.#groups.map(() => [])
    for (let turn = 0; turn < turns; turn++) {
      const figures = await measureShuffled(this.#groups, members => runTurn(members, senders, seconds / turns))
      for (const [i, each] of figures.entries()) runs[i].push(each)
    }
    return runs.map(own => ({
      ...mediansOf(own),
      cpuRatio: median(own.map((run, turn) => run.cpuMicrosPerMessage / runs[0][turn].cpuMicrosPerMessage)),
    }))
  }

  async close(): Promise<void> {
    await Promise.all(this.#groups.flat().map(member => member.stop()))
  }
}

/** A turn ends when all members have delivered the same messages. */
async function runTurn(members: Members, senders: number, seconds: number): Promise<ThroughputFigures> {
  const sample = () => Promise.all(members.map(member => member.ask('sample')))
  const before = await sample()
  for (const member of members.slice(0, senders)) member.tell('send')
  await sleep(seconds * 1000)
  for (const member of members) member.tell('stop')
  for (; ; await sleep(5)) {
    const after = await sample()
    if (after.some(({ stats }) => stats.exclusions > 0))
      throw new Error('a member of the benchmark was excluded: the machine is too busy')
    if (!after.every(({ messages }) => messages === after[0].messages && messages > before[0].messages)) continue
    return rates({ members: members.length, senders }, before, after)
  }
}
