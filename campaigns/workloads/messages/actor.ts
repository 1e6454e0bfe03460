import type { Message } from '../../../src/base/delivery.js'
import type { TuttiError } from '../../../src/base/errors.js'
import type { View, ViewChange } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import type { SimCluster } from '../../cluster/cluster.js'
import { majorityOf } from '../../cluster/options.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import { Replicator } from './replicator.js'
import type { Schedule, ScheduledMember, ScheduledMessage } from './schedule.js'
import type { ScheduledReplica } from './state-plan.js'
import { MessageTally } from './tally.js'

/** Errors of sends that fail because a member is gone. They are not a failure of the run. */
const GONE: ReadonlySet<unknown> = new Set([
  'ERR_TUTTI_LEFT',
  'ERR_TUTTI_NOT_MEMBER',
  'ERR_TUTTI_FATE_UNKNOWN',
  // A safe send can fail with these while it waits for its confirmation.
  'ERR_TUTTI_EXCLUDED',
  'ERR_TUTTI_LEAVE_TIMEOUT',
])

/** Whether the error says that so many members have failed that none has the whole state. */
const isStateLost = ({ code, message }: { code?: string; message?: string }): boolean =>
  code === 'ERR_TUTTI_STATE' && /no other member has it/.test(message ?? '')

/** How long a process stays away after it was killed a second time. */
const AGAIN_MS = 300
const LOOK_MS = 100

interface Death {
  readonly backAtMs: number
  readonly isSilent: boolean
  /** How long after its restart the process is killed again, if it is. */
  readonly againMs?: number | undefined
}

export type ActorState = 'away' | 'seeking' | 'in' | 'blocked'

/** Plays one member of a schedule through all its processes: it joins, reads, sends, leaves, crashes and restarts. */
export class Actor implements Application {
  readonly name: string
  /** The current step, for the report of a run that got stuck; null when all steps are done. */
  doing: string | null = 'start'
  group: Group | null = null
  /** The groups of all its processes, including the crashed ones. */
  readonly groups: Group[] = []
  presence: ActorState = 'away'
  /** An unexpected error, or null. */
  failure: string | null = null
  crashes = 0
  crashesInJoin = 0
  /** How often it was killed as part of a rolling restart. */
  rollingRestarts = 0
  readonly #cluster: SimCluster<Actor>
  readonly #sim: Simulation
  readonly #member: ScheduledMember
  readonly #messages: readonly ScheduledMessage[]
  readonly #options: JoinOptions
  readonly #schedule: Schedule
  readonly #replicas: readonly ScheduledReplica[]
  /** The states of all its processes. */
  readonly tallies: MessageTally[] = []
  /** How often the group's state was lost while this member received it. */
  statesLost = 0
  #nextMessage = 0
  #process: HostProcess | undefined
  isRunning = false
  #onJoined: () => void = () => {}

  constructor(cluster: SimCluster<Actor>, member: ScheduledMember, schedule: Schedule) {
    this.name = member.name
    this.#cluster = cluster
    this.#sim = cluster.sim
    this.#member = member
    this.#messages = schedule.messages.filter(message => message.from === member.name)
    this.#schedule = schedule
    this.#replicas = schedule.replicas.filter(replica => replica.member === member.name)
    const { windowBytesMax, state, payloadChecksum, logs, members } = schedule
    const limits = { windowBytesMax, heldBytesMax: state?.heldBytesMax }
    // Logs of groups that were founded apart never merge.
    this.#options = { payloadChecksum, limits, expect: logs ? majorityOf(members.length) : undefined }
  }

  /** Whether the member stays to the end of the schedule. */
  get stays(): boolean {
    return this.#member.leavesAtMs === Infinity
  }

  get unfinished(): string | undefined {
    return this.doing === null ? undefined : `could not ${this.doing}`
  }

  run(process: HostProcess): this {
    this.#process = process
    this.isRunning = true
    this.#play(process).catch(error => {
      // Errors of a process that was killed do not matter.
      if (process === this.#process && this.isRunning) this.failure = String(error)
    })
    return this
  }

  crash({ backAtMs, isSilent, againMs }: Death): void {
    if (!this.isRunning) return
    this.isRunning = false
    this.crashes++
    if (this.doing === 'join') this.crashesInJoin++
    this.#process!.kill({ isSilent, losesPower: isSilent })
    this.#return({ backAtMs, isSilent, againMs })
  }

  /** Leaves gracefully, and joins again as a new process. */
  stepOut(backAtMs: number): void {
    const { group } = this
    if (group === null || !this.isRunning) return
    // Nothing else strikes a process that is leaving, and its pending calls may fail.
    this.isRunning = false
    this.group = null
    this.doing = 'leave'
    this.#sim.faults.begin(`process ${this.name}`, `leave of ${this.#process!.id}`)
    this.#leave(group).then(
      () => this.#return({ backAtMs, isSilent: false }),
      error => {
        this.failure = String(error)
      },
    )
  }

  /** Schedules the restart of a process that has ended. */
  #return({ backAtMs, isSilent, againMs }: Death): void {
    this.group = null
    this.presence = 'away'
    this.doing = 'come back'
    this.#sim.at(backAtMs, () => {
      // It may have left less than a moment ago.
      this.#process!.kill()
      this.#cluster.start([this.name])
      if (againMs === undefined) return
      this.#sim.at(backAtMs + againMs, () => this.crash({ backAtMs: backAtMs + againMs + AGAIN_MS, isSilent }))
    })
  }

  /** Kills the process and starts it again; calls `onJoined` as soon as it has joined. */
  restart(awayMs: number, onJoined: () => void): void {
    this.rollingRestarts++
    this.#onJoined = onJoined
    this.crash({ backAtMs: this.#sim.nowMs + awayMs, isSilent: false })
  }

  async #play(process: HostProcess): Promise<void> {
    const sim = this.#sim
    this.doing = 'join'
    this.presence = 'seeking'
    const { state, logs } = this.#schedule
    // With logs, all states begin with the first message, whoever has founded the group.
    const origin = logs ? 'log' : `${this.name}${this.tallies.length}`
    const tally = state && new MessageTally(origin, state, ms => sim.sleep(ms))
    if (tally !== undefined) this.tallies.push(tally)
    const group = await this.#join(process, tally)
    this.group = group
    this.groups.push(group)
    this.#watch(group)
    group.on('error', error => {
      if (this.isRunning && this.group === group) this.#restartWithoutState(error)
    })
    group.on('reset', () => tally?.reset())
    const reading = this.#read(group, tally)
    const onJoined = this.#onJoined
    this.#onJoined = () => {}
    onJoined()
    if (this.group !== group) return
    this.doing = 'send'
    const replicating = this.#replicas.map(plan => new Replicator(sim, group, plan).run())
    for (const each of replicating) each.catch(() => {})
    const sending = await this.#sendAll(group)
    if (this.#member.leavesAtMs < Infinity) {
      await sim.sleep(Math.max(0, this.#member.leavesAtMs - sim.nowMs))
      this.doing = 'leave'
      while (this.group === group && this.#hasOnlyCurrentLog(group)) await sim.sleep(LOOK_MS)
      await this.#leave(group)
      await reading
      // A joiner that leaves while it restores the state receives the events after the state later.
      if (state !== undefined) await sim.sleep(state.restoreMs + 10)
      this.presence = 'away'
    }
    await allSent(sending)
    // The process may have been killed meanwhile, and have started again.
    if (this.group !== group) return
    this.doing = 'replicate'
    await allSent(replicating)
    if (this.group !== group) return
    // The schedule is done, but the member can still be killed.
    this.doing = null
    if (this.#member.leavesAtMs < Infinity) this.isRunning = false
  }

  /** Whether the others would have to wait for its log forever. Without seats, a lone member is the whole quorum. */
  #hasOnlyCurrentLog({ view }: Group): boolean {
    const { logs, servers } = this.#cluster.options
    return logs === true && servers === undefined && view.members.length === 1
  }

  #watch(group: Group): void {
    this.presence = 'in'
    // A process that was killed in the middle of a turn still emits the events of that turn.
    const become = (presence: ActorState): void => {
      if (this.group === group) this.presence = presence
    }
    group.on('excluded', () => become('seeking'))
    group.on('blocked', reason => {
      if (reason === 'no-quorum') become('blocked')
    })
    group.on('unblocked', reason => {
      if (reason === 'no-quorum') become('in')
    })
  }

  /** Members without a reading time use listeners; the others iterate, and wait after each message. */
  async #read(group: Group, tally: MessageTally | undefined): Promise<void> {
    const { readsMs } = this.#member
    const entered = ({ lineage, id }: View, { stayed }: ViewChange): void => {
      // A member that catches up from a log may already have the first messages of this view.
      if (this.#schedule.logs && stayed.length === 0) return
      if (tally !== undefined) this.#sim.noteState(group, `view ${id} of ${lineage} from ${tally.origin}`, tally.digest)
    }
    const received = (message: Message<'message'>): void => tally?.add(message)
    if (readsMs === 0) {
      group
        .on('view', entered)
        .on('message', received)
        .on('told', () => {})
      return
    }
    for await (const event of group) {
      if (event.type === 'view') entered(event.view, event.change)
      else if (event.type === 'message') received(event)
      if ('text' in event) await this.#sim.sleep(readsMs)
    }
  }

  async #join(process: HostProcess, tally: MessageTally | undefined): Promise<Group> {
    try {
      return await process.join({ ...this.#options, state: tally })
    } catch (error) {
      if (this.doing === 'join') this.#restartWithoutState(error as TuttiError)
      throw error
    }
  }

  /** Starts the process again if this error says that the group's state is lost. */
  #restartWithoutState(error: TuttiError): void {
    if (!isStateLost(error)) return
    this.statesLost++
    this.crash({ backAtMs: this.#sim.nowMs + AGAIN_MS, isSilent: false })
  }

  /** Resolves when all messages are handed to the group. Some may still wait for the window. */
  async #sendAll(group: Group): Promise<readonly Promise<unknown>[]> {
    const sim = this.#sim
    const sending: Promise<unknown>[] = []
    const send = (sent: Promise<unknown>): void => {
      // `allSent` handles rejections later; until then they must not count as unhandled.
      sent.catch(() => {})
      sending.push(sent)
    }
    // The messages of this channel share packets with the others. The index checkers accept the resulting gaps only in
    // runs with replicas.
    const aside = this.#schedule.replicas.length > 0 ? group.channel('aside').on('message', () => {}) : undefined
    while (this.#nextMessage < this.#messages.length) {
      const i = this.#nextMessage++
      const message = this.#messages[i]
      if (message.atMs > sim.nowMs) await sim.sleep(message.atMs - sim.nowMs)
      const data = dataOf(`${group.self.name}.${i}`, message.bytes)
      const { order, safe } = message
      if (message.to !== undefined) send(group.tell(message.to, data))
      // Uses both ways of sending: `send` waits in the group's queue, `offer` makes the caller wait.
      else if (i % 3 > 0) send(group.send(data, { order, safe }))
      else while (!group.offer(data, { order, safe })) await new Promise<void>(resolve => group.once('drain', resolve))
      if (i % 2 === 0) aside?.offer(`${i}`, { order, safe })
    }
    return sending
  }

  async #leave(group: Group): Promise<void> {
    try {
      await group.leave()
    } catch (error) {
      // A member that is cut off, or has lost its quorum, cannot leave gracefully.
      if (!GONE.has((error as { code?: string }).code)) throw error
    }
  }
}

/** Rejects if a send failed for any reason other than its sender or receiver being gone. */
async function allSent(sending: readonly Promise<unknown>[]): Promise<void> {
  for (const result of await Promise.allSettled(sending)) {
    if (result.status === 'rejected' && !GONE.has(result.reason?.code)) throw result.reason
  }
}

/** Data that is unique to a message, and differs if any part of it is lost or moved. Some of it is not valid UTF-8. */
function dataOf(id: string, length: number): string | Uint8Array {
  let text = `${id} `
  for (let part = 0; text.length < length; part++) text += `${id}:${part} `
  text = text.slice(0, Math.max(length, id.length + 1))
  if (length % 8 !== 0) return text
  const bytes = new TextEncoder().encode(text)
  bytes[bytes.length - 1] = 0xff
  return bytes
}
