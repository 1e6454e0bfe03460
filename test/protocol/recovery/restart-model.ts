import { SeededRandom } from '../../../src/sim/random.js'
import { Judge } from './restart-judge.js'
import type { LiveMember } from './restart-live.js'
import { PROCESSES_MAX, type View } from './restart-log.js'
import { Process } from './restart-process.js'

/** The rules that a run can break on purpose, each with the faulty behaviour. */
export const BROKEN = {
  'votes-unsynced': 'a live vote is sent before it is on disk',
  'next-ignored': 'the next view has no say in the election of a founder',
  'any-founder': 'the founder need not have the longest log',
  'founds-late': 'a process founds although it has promised a higher ballot',
  'votes-on': 'a process in restart mode still votes in its live view',
  'votes-of-newest': 'only votes of processes that were in the newest view count',
  'mixed-ballots': 'live ballots and ballots of restarts are compared by their numbers alone',
  'forgets-views': 'the views that an undecided founder needed are forgotten after its ballot',
  'confirm-without-view': 'a voter reports messages although the current view is not on disk',
  'founder-unsynced': 'a founder lives in its view before that is on disk',
}
export type Broken = keyof typeof BROKEN

interface Packet {
  readonly from: LiveMember
  readonly to: LiveMember
  readonly highest: number
  readonly receive: () => void
}

type Action = [weight: number, act: (process: Process, other: Process) => void]

/**
 * Some processes, their disks and the network between them, driven by random numbers. Processes that live in a view order and
 * deliver messages, and decide on the next view. After a crash, processes in restart mode elect a founder, which continues
 * with its own log.
 */
export class World {
  readonly random: SeededRandom
  readonly processes: Process[]
  readonly judge: Judge
  readonly trace: string[] = []
  isCalm = false
  #packets: Packet[] = []
  #lives = 0
  #messages = 0
  #sides = 0
  readonly #actions: Action[]
  readonly #total: number

  constructor(
    seed: number,
    readonly broken: Broken | null,
    readonly isTraced = false,
  ) {
    this.random = new SeededRandom(seed)
    this.processes = Array.from({ length: this.random.pick([3, 3, 4, 5]) }, (_, name) => new Process(name, this))
    this.judge = new Judge(this.processes)
    for (const process of this.processes) process.restart()
    const first = this.processes.slice(0, 1 + this.random.below(this.processes.length))
    const view = this.#view(
      0,
      1,
      first.map(({ life }) => life),
      [],
    )
    for (const process of first) {
      process.enter(view, [])
      process.sync()
    }
    this.#actions = this.#variedActions()
    this.#total = this.#actions.reduce((sum, [weight]) => sum + weight, 0)
  }

  #view(era: number, id: number, members: number[], over: View[]): View {
    const view = {
      era,
      id,
      members,
      voters: members,
      after: null,
      over,
      base: [],
      sequence: [],
      held: new Map(),
      next: null,
      born: 0,
    }
    return Object.assign(view, { root: view as unknown as View })
  }

  founderView(era: number, life: number, id: number, over: View[]): View {
    return this.#view(era, id, [life], over)
  }

  say(line: string): void {
    if (this.isTraced) this.trace.push(line)
  }
  isBroken(rule: Broken): boolean {
    return this.broken === rule
  }
  newLife(name: number): number {
    return ++this.#lives * PROCESSES_MAX + name
  }
  newMessage(): number {
    return ++this.#messages
  }

  post(from: LiveMember, to: LiveMember, receive: () => void): void {
    if (from === to) receive()
    else this.#packets.push({ from, to, highest: from.highest, receive })
  }
  toAll(from: LiveMember, receive: (to: Process) => void): void {
    for (const to of this.processes) if (to !== from) this.post(from, to, () => receive(to))
    receive(this.processes[from.name])
  }

  /** Suspicions may be wrong, until the end. */
  believesInQuorum(view: View): boolean {
    return this.judge.isLive(view) !== (!this.isCalm && this.random.chance(0.02))
  }
  isHesitant(): boolean {
    return !this.isCalm && this.random.chance(0.4)
  }
  isAwaited(view: View, promises: ReadonlyMap<number, unknown>): boolean {
    if (!this.isCalm) return this.random.chance(0.4)
    return this.processes.some(
      process =>
        (process.view === view || process.view === null) &&
        view.members.includes(process.life) &&
        !promises.has(process.life),
    )
  }

  #deliverPacket(): void {
    if (this.#packets.length === 0) return
    const at = this.random.below(this.#packets.length)
    const packet = this.#packets[at]
    const isCut = ((this.#sides >> packet.from.name) & 1) !== ((this.#sides >> packet.to.name) & 1)
    if (isCut && this.random.chance(0.8)) return
    const isRepeated = !this.isCalm && this.random.chance(0.05)
    if (!isRepeated) {
      this.#packets[at] = this.#packets[this.#packets.length - 1]
      this.#packets.pop()
    }
    if (!packet.to.isUp || isCut || (!this.isCalm && this.random.chance(0.05))) return
    packet.to.highest = Math.max(packet.to.highest, packet.highest)
    packet.receive()
  }

  /** Each action with its weight. Some weights differ from seed to seed, so that rare orders of events become common. */
  #variedActions(): Action[] {
    const varied = (weight: number) => weight * this.random.pick([0.05, 0.3, 1, 3])
    const whenUp = (act: (process: Process, other: Process) => void) => (process: Process, other: Process) =>
      process.isUp && act(process, other)
    return [
      [40, () => this.#deliverPacket()],
      [varied(6), whenUp(process => process.sync())],
      [varied(2), process => process.order()],
      [6, whenUp(process => process.receive())],
      [6, process => process.deliver()],
      [varied(2), process => process.report()],
      [varied(1), process => process.propose()],
      [varied(2), (process, other) => process.tell(other)],
      [varied(0.5), whenUp((process, other) => process.hail(other))],
      [varied(1), whenUp(process => process.elect())],
      [varied(6), process => !process.isUp && process.restart()],
      [varied(0.1), whenUp(process => this.#crash(process))],
      [varied(0.2), () => this.#crashMany()],
      [varied(0.3), () => this.#cut()],
    ]
  }

  step(): void {
    const { random, processes } = this
    let at = random.between(0, this.#total)
    const [, act] =
      this.#actions.find(([weight]) => {
        at -= weight
        return at < 0
      }) ?? this.#actions[0]
    act(random.pick(processes), random.pick(processes))
  }

  #cut(): void {
    this.#sides = this.random.chance(0.5) ? 0 : this.random.below(1 << this.processes.length)
  }
  #crash(process: Process): void {
    process.crash()
    this.say(`${process.name} crashes`)
  }
  #crashMany(): void {
    const share = this.random.pick([0.5, 0.8, 1])
    for (const process of this.processes) if (process.isUp && this.random.chance(share)) this.#crash(process)
  }

  /** All processes are up and connected from now on. Returns whether they end up in one view. */
  settle(rounds: number): boolean {
    const { processes, random } = this
    this.say('calm')
    this.isCalm = true
    this.#sides = 0
    for (const process of processes) if (!process.isUp) process.restart()
    for (let round = 0; round < rounds; round++) {
      for (const process of processes) {
        process.receive()
        process.report()
        for (const other of processes) {
          process.tell(other)
          process.hail(other)
        }
      }
      const hasLive = processes.some(({ view }) => view !== null && this.judge.isLive(view))
      const process = random.pick(processes)
      if (!hasLive) process.elect()
      else if (this.#isChangeDue(process)) process.propose()
      this.#drain()
      const { view } = processes[0]
      if (view !== null && processes.every(process => process.view === view)) return true
    }
    return false
  }

  #drain(): void {
    do {
      while (this.#packets.length > 0) this.#deliverPacket()
      for (const process of this.processes) process.sync()
    } while (this.#packets.length > 0)
  }

  #isChangeDue({ view, isWedged, joiners }: Process): boolean {
    const isMissing = view?.members.some(life => !this.processes.some(process => process.life === life))
    return isWedged || joiners.size > 0 || isMissing === true
  }
}

export interface Result {
  fault: string | null
  trace: string[]
  steps: number
  founded: number
  confirmed: number
}

/** Plays one random schedule, followed by a calm time. `broken` names a rule that all processes ignore. */
export function play(seed: number, broken: Broken | null = null, isTraced = false): Result {
  const world = new World(seed, broken, isTraced)
  let steps = 0
  const count = 50 + world.random.below(2_000)
  for (; steps < count && world.judge.fault === null; steps++) world.step()
  if (world.judge.fault === null && !world.settle(300)) world.judge.fault ??= 'progress'
  return {
    fault: world.judge.fault,
    trace: world.trace,
    steps,
    founded: world.judge.founded,
    confirmed: world.judge.count,
  }
}
