import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { text } from 'node:stream/consumers'
import { pino } from 'pino'
import type { TuttiError } from '../../../src/base/errors.js'
import type { Ports } from '../../../src/base/ports.js'
import type { GroupState, View } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import type { Lease } from '../../../src/recipes/lock.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import { textOf } from '../../../src/wire/endpoints.js'
import { majorityOf } from '../../cluster/options.js'
import type { HostProcess } from '../../cluster/process.js'
import { RecordingApplication, type RecordingStage } from '../../cluster/recording-application.js'
import { type HostRole, type OutageObservation, type OutageOperation, votes } from './history.js'
import { tapLog } from './log-tap.js'
import type { OutagePlan } from './plan.js'

/** What the applications of one run share. */
export interface OutageStage extends RecordingStage<OutageObservation> {
  readonly plan: OutagePlan
  /** Number of calls so far. */
  calls: number
}

/** What a process has achieved since the faults ended. */
export type Achievements = Set<OutageOperation>

const VIEWS = 'tutti:view'
const RETRY_MS = 50

/**
 * One process. It writes to a map, sends durable messages and takes a lock through the public API, and records all that
 * it sees.
 */
export class OutageApplication extends RecordingApplication<OutageObservation, OutageStage> {
  readonly role: HostRole
  readonly name: string
  /** What it has achieved since the faults ended. Undefined while they last. */
  proof: Achievements | undefined
  readonly #dir: string | undefined
  #network: Ports['network'] | undefined
  #map: ReplicatedMap<number> | undefined
  #messages: number[] = []
  #lastConfirmed: number | undefined
  #locks = 0
  #notedEndpoint: string | undefined

  /** @param dir  the directory of its log, if it keeps one */
  constructor(process: HostProcess, role: HostRole, dir: string | undefined, stage: OutageStage) {
    super(process, stage)
    const { host, id } = process
    this.role = role
    this.name = stage.plan.hasNewNames ? id.replace('#', '-') : host
    this.#dir = dir
    this.note({ type: 'start', host, name: this.name, role, disk: dir && `${host}/${dir}` })
    subscribe(VIEWS, this.#onInstalled)
    void this.#run()
  }

  /** Records the endpoint, if it is new. */
  noteEndpoint(): void {
    const endpoint = this.#network && textOf(this.#network.endpoint)
    if (endpoint === undefined || endpoint === this.#notedEndpoint) return
    this.#notedEndpoint = endpoint
    this.note({ type: 'endpoint', endpoint })
  }

  /** What it must achieve after an outage. */
  get duties(): OutageOperation[] {
    if (this.role === 'witness') return ['join']
    if (this.role === 'joiner') return ['open']
    return this.stage.plan.hasLogs ? ['write', 'send', 'lock'] : ['write', 'lock']
  }

  get hasProved(): boolean {
    return this.duties.every(op => this.proof?.has(op))
  }

  /** With `confirm: 'majority'`, the others confirm its messages while it is still receiving the log. */
  get isCatchingUp(): boolean {
    return this.#dir !== undefined && this.#lastConfirmed !== undefined && !this.#messages.includes(this.#lastConfirmed)
  }

  /** Makes one call, if it can now. */
  use(op: 'write' | 'send' | 'lock', holdMs: number): void {
    if (!this.process.isActive || this.#map === undefined) return
    if (op === 'write') void this.#write()
    else if (op === 'send') void this.#send()
    else if (this.#locks === 0) void this.#lock(holdMs)
  }

  /** Begins its duties, as soon as it can. It repeats a call that is rejected. */
  prove(): void {
    if (this.proof !== undefined || !this.process.isActive) return
    if (this.role !== 'witness' && this.#map === undefined) return
    const proof: Achievements = new Set(['join', 'open'])
    const repeat = async (op: OutageOperation, act: () => Promise<boolean>): Promise<void> => {
      while (this.proof === proof && this.process.isActive && !proof.has(op)) {
        if (await act()) proof.add(op)
        else await this.process.sleep(RETRY_MS)
      }
    }
    this.proof = proof
    if (this.duties.includes('write')) void repeat('write', () => this.#write())
    if (this.duties.includes('send')) void repeat('send', () => this.#send())
    if (this.duties.includes('lock')) void repeat('lock', () => this.#lock(1))
  }

  /** Records its state. */
  read(): void {
    if (this.#map !== undefined)
      this.note({
        type: 'read',
        writes: [...this.#map.values()],
        messages: this.#dir ? [...this.#messages] : undefined,
      })
  }

  leave(): void {
    if (this.process.isActive) void this.#call('leave', () => this.process.leave())
  }

  override onStopped(how: string): void {
    unsubscribe(VIEWS, this.#onInstalled)
    super.onStopped(how)
  }

  async #run(): Promise<void> {
    const { process } = this
    const hasJoined = await this.#call('join', async () =>
      this.#listen(await process.join(this.#options(), undefined, this.#tap)),
    )
    if (!hasJoined) process.kill({}, 'could not join')
    else if (this.role !== 'witness') await this.#call('open', () => this.#open())
  }

  #options(): JoinOptions {
    const { size, servers, log, failureTimeoutMs } = this.stage.plan
    const majority = majorityOf(servers)
    const sizes = { servers: { servers }, quorumMin: { expect: majority, quorumMin: majority }, none: {} }
    const write = (line: string): void => {
      const { code, msg } = JSON.parse(line)
      if (code !== undefined) this.note({ type: 'warning', code, text: msg })
    }
    return {
      ...(votes(this) ? sizes[size] : { voter: false, servers: undefined }),
      ...(this.role === 'witness' && { witness: true }),
      ...(this.role === 'server' && log?.checkpointBytes && { state: this.#state() }),
      name: this.name,
      failureTimeoutMs,
      log: this.#dir === undefined ? undefined : { ...log, dir: this.#dir },
      logger: pino({ level: 'warn' }, { write }),
      waiting: ({ reason, members, remedy }) => this.note({ type: 'waiting', reason, members, remedy }),
    }
  }

  /** A checkpoint can replace messages only if the application has a state. */
  #state(): GroupState {
    return {
      snapshot: () => JSON.stringify(this.#messages),
      restore: async chunks => {
        this.#messages = JSON.parse(await text(chunks))
      },
    }
  }

  readonly #tap = (ports: Ports): Ports => {
    this.#network = ports.network
    this.noteEndpoint()
    return { ...ports, log: ports.log && tapLog(ports.log, observation => this.note(observation)) }
  }

  /** The diagnostics channel also has the views before `join` resolves. */
  readonly #onInstalled = (message: unknown): void => {
    const { group, view } = message as { group: Group; view: View }
    if (group.self.endpoint !== this.#network?.endpoint) return
    const names = (isVoter: boolean) => view.members.filter(({ voter }) => voter === isVoter).map(({ name }) => name)
    this.note({ type: 'view', lineage: view.lineage, id: view.id, voters: names(true), others: names(false) })
  }

  #listen(group: Group): void {
    group.on('message', message => this.#messages.push(Number(message.text())))
    group.on('reset', () => this.#messages.splice(0))
    group.on('excluded', () => this.note({ type: 'excluded' }))
    group.on('blocked', (reason, names) =>
      this.note({ type: 'note', text: `is blocked (${[reason, ...names].join(' ')})` }),
    )
    group.on('error', error => this.onFailed(error))
  }

  async #open(): Promise<void> {
    const map = await this.process.release.ReplicatedMap.open<number>(this.process.group!, 'stock')
    const copied = () => this.note({ type: 'copy', writes: [...map.values()] })
    this.#map = map
    copied()
    map.on('change', (_, write) => this.note({ type: 'apply', write: write! }))
    map.on('replaced', copied)
    map.on('discarded', lost => this.note({ type: 'discarded', writes: [...lost.values()] }))
  }

  #write(): Promise<boolean> {
    return this.#call('write', call => this.#map!.set(`key-${call}`, call))
  }

  #send(): Promise<boolean> {
    return this.#call('send', async call => {
      await this.process.group!.send(String(call), { durable: true })
      this.#lastConfirmed = call
    })
  }

  async #lock(holdMs: number): Promise<boolean> {
    const { release, group } = this.process
    let wasHeld = false
    const hold = async ({ token, signal }: Lease, call: number): Promise<void> => {
      if (signal.aborted) return
      wasHeld = true
      this.note({ type: 'grant', token, call, writes: [...this.#map!.values()] })
      await new Promise<void>(resolve => {
        let isHeld = true
        const end = (): void => {
          if (isHeld) this.note({ type: 'release' })
          isHeld = false
          if (this.process.isRunning) resolve()
        }
        signal.addEventListener('abort', end, { once: true })
        // After the faults, a long hold would count against the group's time to recover.
        void this.process.sleep(this.proof === undefined ? holdMs : 1).then(end)
      })
    }
    this.#locks++
    await this.#call('lock', call => release.lock(group!, 'lock', lease => hold(lease, call)))
    this.#locks--
    return wasHeld
  }

  /** Resolves to whether the call has succeeded. */
  async #call(op: OutageOperation, act: (call: number) => Promise<unknown>): Promise<boolean> {
    const call = ++this.stage.calls
    this.note({ type: 'call', call, op })
    try {
      await act(call)
      this.note({ type: 'return', call })
      return true
    } catch (error) {
      const { code, name, message } = error as TuttiError
      this.note({ type: 'reject', call, code: code ?? name, message })
      return false
    }
  }
}
