import { text } from 'node:stream/consumers'
import type { Message } from '../../../src/base/delivery.js'
import type { TuttiError } from '../../../src/base/errors.js'
import type { Ports } from '../../../src/base/ports.js'
import { rosterOf } from '../../../src/group/byzantine.js'
import type { Group } from '../../../src/group/group.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { checkOptions } from '../../../src/runtime/options.js'
import type { Replica } from '../../../src/services/replica/replica.js'
import { chainMachine, extend, PLANTED } from '../../../src/sim/byzantine/chain.js'
import type { Reopened } from '../../../src/sim/byzantine/checkers.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { isDiskFailure } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { List } from './change.js'
import { Liar } from './liar.js'

/** A host that reads in a loop answers each message with this prefix. */
const ORDER = 'order '
const OUTAGE = new Error('the database is away')

/** What the hosts of one run share. */
export interface ByzantineStage {
  readonly sim: Simulation
  readonly random: SeededRandom
  /** The current members or, during a change, the new ones. */
  readonly list: List
  readonly isChanging: boolean
  readonly hasLogs: boolean
  /** The applications read in loops, which await their answers to orders. */
  readonly hasLoops: boolean
  readonly checkpointBytes: number
  readonly snapshotBytes: number
}

/** An application with two hash chains: `state` over the messages, and a replicated state over its changes. */
export class ChainHost implements Application {
  readonly host: string
  readonly name: string
  /** Whether a change of members has added this host. */
  isNewcomer = false
  /** Whether its next snapshot fails. */
  hasOutage = false
  /** Undefined while the member is down or joining. */
  group: Group | undefined
  replica: Replica<string, string> | undefined
  liar: Liar | undefined
  chain = ''
  /** Calls that have not settled. */
  pending = 0
  readonly errors: string[] = []
  readonly #stage: ByzantineStage
  /** The members when the host was set up. */
  readonly #list: List
  readonly #isLiar: boolean
  readonly #isTwin: boolean
  #hasJoined = false
  #isOpening = false
  #sends = 0

  /**
   * @param role a liar sends through a `Liar`, and its snapshots are wrong. A twin runs beside another process of the
   *   same member
   */
  constructor(stage: ByzantineStage, name: string, role: 'plain' | 'liar' | 'twin', host = name) {
    this.#stage = stage
    this.#list = stage.list
    this.#isLiar = role === 'liar'
    this.#isTwin = role === 'twin'
    this.name = name
    this.host = host
  }

  /** Whether that list has this member with its key. */
  isIn(list: List): boolean {
    return list[this.name] === this.#list[this.name]
  }

  run(process: HostProcess): this {
    const { list, isChanging, hasLogs, checkpointBytes, random } = this.#stage
    const { name } = this
    // Only its log tells a member that starts with a later list which one applies.
    const mayKnow = this.isIn(list) && this.#hasJoined && (!isChanging || hasLogs)
    const members = mayKnow && list !== this.#list && random.chance(0.5) ? list : this.#list
    const firstStart = this.isNewcomer && !this.#hasJoined ? { firstStart: true } : {}
    const twin = this.#isTwin ? { twin: true } : {}
    const options = {
      name,
      byzantine: { key: members[name], members, checkpointBytes, ...twin, ...firstStart },
      state: {
        snapshot: () => this.#snapshot(),
        restore: async (chunks: AsyncIterable<Buffer>) => {
          this.chain = await text(chunks)
        },
      },
    }
    const joining = this.#isLiar ? process.joinThrough(options, this.#lie) : process.join(options)
    this.#track(joining.then(group => this.#onJoined(group)))
    return this
  }

  onStopped(): void {
    this.group = this.replica = undefined
    this.#isOpening = false
    this.chain = ''
    this.pending = 0
  }

  send(bytes = 0): void {
    this.#track(this.group?.send(this.#payload(bytes)))
  }

  order(): void {
    this.#track(this.group?.send(ORDER + this.#payload(0)))
  }

  /** Changes the replicated state, which the first call opens. */
  write(bytes = 0): void {
    const change = this.#payload(bytes)
    if (this.#isOpening || this.group === undefined) return this.#track(this.replica?.send(change))
    this.#isOpening = true
    this.#track(this.#open(this.group).then(replica => replica.send(change)))
  }

  /** Approves the list of the change that is under way. */
  approve(): void {
    const { list, isChanging } = this.#stage
    if (isChanging) this.#track(this.group?.reconfigure({ members: list }))
  }

  readonly #lie = (group: string, options: JoinOptions, ports: Ports): Liar => {
    const { sim, random } = this.#stage
    this.liar = new Liar(sim, ports, rosterOf(checkOptions(group, options), ports), this.name, random.fork())
    return this.liar
  }

  #onJoined(group: Group): void {
    this.group = group
    this.#hasJoined = true
    group.on('error', error => this.#note(error))
    if (this.#stage.hasLoops) this.#read(group).catch(error => this.#note(error))
    else group.on('message', message => this.#apply(group, message))
    this.approve()
  }

  async #read(group: Group): Promise<void> {
    for await (const event of group) {
      if (this.group !== group) return
      if (event.type !== 'message') continue
      this.#apply(group, event)
      if (!event.text().startsWith(ORDER)) continue
      const answer = group.send(this.#payload(0))
      this.#track(answer)
      await Promise.allSettled([answer])
    }
  }

  #apply(group: Group, message: Message<'message'>): void {
    this.chain = extend(this.chain, message.text())
    this.#stage.sim.noteState(group, `index ${message.index}`, this.chain)
  }

  #snapshot(): string {
    if (!this.hasOutage) return this.#isLiar ? PLANTED : this.chain
    this.hasOutage = false
    throw OUTAGE
  }

  async #open(group: Group): Promise<Replica<string, string>> {
    const replica = await group.replicate('chain', chainMachine(this.#stage.snapshotBytes, this.#isLiar))
    return this.#watch(group, replica)
  }

  /** The checker compares the state as it is opened, and after each change. */
  #watch(group: Group, replica: Replica<string, string>): Replica<string, string> {
    const note = (): void => this.#stage.sim.noteState(group, `version ${replica.state.split(':')[0]}`, replica.state)
    this.replica = replica
    note()
    return replica.on('change', note).on('replaced', note)
  }

  /** Opens the replicated state anew, and tells how many bytes of changes no snapshot has replaced. */
  async reopen(): Promise<Reopened> {
    const machine = chainMachine(this.#stage.snapshotBytes, false)
    let changeBytes = 0
    const apply: typeof machine.apply = (chain, link, origin) => {
      changeBytes += link.length
      return machine.apply(chain, link, origin)
    }
    this.replica?.close()
    const { state } = this.#watch(this.group!, await this.group!.replicate('chain', { ...machine, apply }))
    return { process: this.host, state, changeBytes }
  }

  #payload(bytes: number): string {
    return `${this.host} ${++this.#sends}`.padEnd(bytes)
  }

  #track(call: Promise<unknown> | undefined): void {
    if (call === undefined) return
    this.pending++
    call.catch(error => error.code === 'ERR_TUTTI_FATE_UNKNOWN' || this.#note(error)).then(() => this.pending--)
  }

  #note(error: TuttiError): void {
    if (!isExcused(error, !this.isIn(this.#stage.list))) this.errors.push(error.message)
  }
}

/** Whether a fault of the run explains an error of an honest member. */
export function isExcused(error: TuttiError, isRemoved: boolean): boolean {
  const { code, cause } = error
  const hasEnded = code === 'ERR_TUTTI_REMOVED' || code === 'ERR_TUTTI_LEFT'
  return (hasEnded && isRemoved) || cause === OUTAGE || isDiskFailure(error)
}
