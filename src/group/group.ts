import type { Deferred } from '../async.js'
import type { DeliveredEvent, Delivery, StateEvent } from '../delivery.js'
import { Engine, type EngineConfig, type EngineEvent } from '../engine/engine.js'
import type { TuttiError } from '../errors.js'
import { INSPECT, type Inspect, print } from '../inspect.js'
import type { PersistentState } from '../log/persistent-state.js'
import type { Ports } from '../ports.js'
import { Dispatcher } from '../runtime/dispatcher.js'
import { Driver } from '../runtime/driver.js'
import { Life } from '../runtime/life.js'
import { Ending } from '../runtime/lifecycle.js'
import { type CheckedOptions, engineConfigOf } from '../runtime/options.js'
import { SendManager } from '../runtime/send-manager.js'
import { ServiceChannel } from '../runtime/service-channel.js'
import { WaitMonitor } from '../runtime/wait-monitor.js'
import type { Checkpoint } from '../services/checkpoint/checkpointer.js'
import type { StateCallOptions, StateInfo } from '../services/replica/administration.js'
import { ReplicaManager } from '../services/replica/manager.js'
import { REPLICAS_CHANNEL } from '../services/replica/messages.js'
import type { ReplicaOptions } from '../services/replica/options.js'
import type { Replica } from '../services/replica/replica.js'
import type { ExclusionReason, Member, MemberReport, Stats, View, ViewEvent } from '../types.js'
import { randomId } from '../wire/bytes.js'
import { headcount, lacksVoters } from '../wire/view-codec.js'
import type { Channel } from './channel.js'
import { Channels } from './channels.js'
import { Diagnostics } from './diagnostics.js'
import { LeaseWaiter } from './lease-waiter.js'
import { Messenger } from './messenger.js'
import { type Phase, pendingCall } from './pending-call.js'
import type { Sender } from './sender.js'

/**
 * One member of one group, created by `join`.
 *
 * Views and messages arrive in one sequence, as events or by iterating over the group. They wait until there is a listener or an iterator.
 * Unread messages keep the senders' windows closed, so a slow reader slows the group down and does not fill the memory.
 */
export class Group extends Messenger {
  /** The group's name. */
  readonly name: string
  readonly #options: CheckedOptions
  readonly #config: EngineConfig
  readonly #ports: Ports
  #engine: Engine
  /** The incarnation that `view` contains. */
  #incarnation: string
  readonly #driver: Driver
  readonly #sends: SendManager
  readonly #reception: Dispatcher
  readonly #channels: Channels
  readonly #life = new Life()
  readonly #leaseWaiter: LeaseWaiter
  readonly #notices: Diagnostics
  readonly #waits: WaitMonitor
  #view: View | null = null
  /** Number of members in the view that count for `expect`. */
  #headcount = 0
  #isReady = false
  readonly #ending: Ending
  readonly #ready: Deferred<Group>

  /** @param persisted  read from the log, if there is one  @internal Use `join`, or `openGroup` with your own ports. */
  constructor(options: CheckedOptions, ports: Ports, ready: Deferred<Group>, persisted?: PersistentState) {
    super(options.group)
    this.name = options.group
    this.#ending = new Ending(options.group)
    this.#options = options
    this.#ports = ports
    this.#ready = ready
    this.#config = {
      ...engineConfigOf(options, ports, persisted),
      mayVote: incarnation => this.#channels.replicas.mayVote(incarnation),
      hasChanges: () => this.#channels.replicas.hasChanges,
    }
    this.#engine = new Engine(this.#config, randomId(this.#config.random), ports.clock.now())
    this.#driver = new Driver(
      this.#engine,
      ports,
      {
        deliver: (batch, hasView) => this.#deliver(batch, hasView),
        event: event => this.#handle(event),
        failed: error => this.#notices.failed(error),
        diskFull: isFull => this.#notices.diskFull(isFull),
        logFailed: error => this.#close(error),
      },
      options.heldBytesMax,
      persisted,
    )
    this.#notices = new Diagnostics(this, options, this.outlet)
    this.#incarnation = this.#engine.self.incarnation
    const host = { driver: this.#driver, engine: () => this.#engine, view: () => this.#view }
    this.#sends = new SendManager(
      {
        ...host,
        isOpen: () => !this.#ending.isClosed,
        held: () => {
          this.#reception.readAhead.begin()
          this.#waits.begin()
        },
        drained: () => this.outlet.safely(() => this.emit('drain')),
        failed: error => this.#notices.failed(error),
      },
      options.waitingSendsMax,
    )
    const parts = { ...host, options, sends: this.#sends }
    this.#reception = new Dispatcher(options, {
      ...parts,
      events: this.events,
      channels: () => this.#channels,
      reset: () => this.#notices.reset(),
      isDrainAwaited: () => this.#sends.isOfferRefused && this.listenerCount('drain') > 0,
      stateRestored: () => this.#begin(),
      stateFailed: (error, isOurs) => this.#stateFailed(error, isOurs),
    })
    const replicaChannel = new ServiceChannel(REPLICAS_CHANNEL, {
      ...parts,
      checkOpen: () => {
        if (this.#ending.isClosed) throw this.#ending.error
      },
      consume: delivery => this.consume(delivery),
    })
    const replicas = new ReplicaManager(replicaChannel, {
      options,
      journal: this.#driver.journal,
      self: () => this.self,
      viewTag: () => (this.#engine.status.hasView ? this.#engine.view.tag : undefined),
      deliveredIndex: () => this.#reception.index,
      whenDurable: () => this.#channels.confirmations.confirm(),
      after: (ms, fire) => this.#driver.after(ms, fire),
      nextTurn: () => new Promise(resolve => ports.clock.defer(resolve)),
      probe: (endpoint, refused) => this.#driver.probe(endpoint, refused),
      reviewVotes: () => this.#driver.reviewVotes(),
      watchWaits: () => this.#waits.begin(),
      listenerFailed: error => this.outlet.failed(error),
      warn: (code, text) => this.#notices.warn(code, text),
    })
    this.#reception.register(replicaChannel, replicas)
    this.#channels = new Channels(this, this.#reception.channels, replicas, {
      ...parts,
      check: signal => this.#ending.check(signal),
      index: () => this.#reception.index,
      isInView: () => !this.#ending.isClosed && this.#engine.status.hasView,
      waits: () => this.#waits.begin(),
    })
    this.#leaseWaiter = new LeaseWaiter({ ...host, clock: ports.clock })
    this.#waits = new WaitMonitor({
      after: (ms, fire) => this.#driver.after(ms, fire),
      pending: () =>
        pendingCall(this.#phase, { ...parts, channels: this.#channels, transfer: this.#reception.transfer }),
      report: waiting => this.#notices.waiting(waiting),
    })
    this.#waits.begin()
    this.#driver.start()
  }

  /** This member as `view` has it. After an exclusion it has a new incarnation. */
  get self(): Member {
    const { name, endpoint } = this.#engine.self
    const incarnation = this.#incarnation
    const voter = this.#view?.members.some(member => member.voter && member.incarnation === incarnation) ?? false
    return { name, incarnation, endpoint, voter }
  }

  /** The current view. */
  get view(): View {
    return this.#view!
  }

  /**
   * The most senior voter of the view, while it has a quorum. At most one member of a lineage leads at one time: a new leader waits until the
   * former one has noticed that its quorum is gone. Undefined: there is no leader, as far as this member knows.
   */
  get leader(): Member | undefined {
    const { isLeaving, isClosed } = this.#ending
    return isLeaving || isClosed ? undefined : this.#engine.status.leader(this.#ports.clock.now())
  }

  /** Aborts when this life of the member ends: the group excludes it, its lineage ends, or it begins to leave. The next life has another signal. */
  get signal(): AbortSignal {
    return this.#life.signal
  }

  /** Whether this member and a quorum of its view receive each other. Without one, nothing is sent, and nothing is decided. */
  get hasQuorum(): boolean {
    return !this.#ending.isClosed && this.#engine.status.hasQuorum(this.#ports.clock.now())
  }

  /** Resolves when that member can no longer act for the group: it is out of the view, and has noticed that, or its process has ended. */
  gone({ incarnation }: Pick<Member, 'incarnation'>): Promise<void> {
    return this.#leaseWaiter.gone(incarnation)
  }

  /** The channel with that name, which is opened if necessary. See `Channel`. */
  channel(name: string): Channel {
    return this.#channels.open(name)
  }

  /**
   * Opens this member's copy of a state that members change in total order. Resolves when this member has the state: that of the other members that
   * replicate it, or the initial one if there is none.
   */
  replicate<State, Change>(name: string, options: ReplicaOptions<State, Change>): Promise<Replica<State, Change>> {
    return this.#channels.replicas.open(name, options)
  }

  /** Lists the replicated states of the group, whether this member has opened them or not. */
  states(options: StateCallOptions = {}): Promise<StateInfo[]> {
    return this.#channels.replicas.administration.list(options)
  }

  /**
   * Stops waiting for the holders of a replicated state that are outside the group. The state continues from the best
   * copy in the group, or from `initial()`. Changes that only those holders have are lost.
   */
  acceptLoss(name: string, options: StateCallOptions = {}): Promise<void> {
    return this.#channels.replicas.administration.acceptLoss(name, options)
  }

  /** Deletes a replicated state from the logs and the witnesses. Rejects while an application has it open. */
  dropState(name: string, options: StateCallOptions = {}): Promise<void> {
    return this.#channels.replicas.administration.drop(name, options)
  }

  /** Whether this member keeps a message log. */
  get hasLog(): boolean {
    return this.#driver.journal !== undefined
  }

  /**
   * Writes the application's state to the log, where it replaces all earlier messages. Resolves when it is on disk, with the index of its last message.
   * A member that is behind the group, or behind its newest checkpoint, keeps that one, and resolves with its index.
   * @param state  Default: the state after the last message that the application has received
   */
  checkpoint(state?: Checkpoint): Promise<{ readonly index: number }> {
    return this.#ending.isClosed ? Promise.reject(this.#ending.error) : this.#reception.checkpoint(state)
  }

  /**
   * Leaves the group: accepted messages are sent, the other members agree on a view without this one, and the sockets close. If that takes
   * more than 5 s, the member closes all the same, and the promise rejects with ERR_TUTTI_LEAVE_TIMEOUT.
   */
  leave(): Promise<void> {
    if (!this.#ending.isLeaving) {
      this.#ending.isLeaving = true
      this.#life.end()
      this.#waits.begin()
      this.#channels.replicas.leave(this.#ending.error, () =>
        this.#sends.leave(() => this.#reception.transfer.isGiving),
      )
    }
    return this.#ending.left
  }

  /**
   * Continues without the missing members if the quorum is lost for good: this member founds a new lineage from its own state, and the other
   * survivors join it. Call it only if no missing member is alive behind a cut network, because such members continue by themselves. Throws
   * ERR_TUTTI_QUORUM if a quorum is alive.
   */
  reform(): void {
    if (this.#ending.isClosed) throw this.#ending.error
    this.#driver.reform()
  }

  stats(): Stats {
    return this.#driver.stats()
  }

  /**
   * Returns the state of this member, and requests that of the others, which follows in events 'report'. A member answers at most once a second, also
   * without a quorum.
   */
  survey(): MemberReport {
    return this.#driver.survey()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.leave()
  }

  [INSPECT](...how: [depth: number, options: object, inspect: Inspect]): string {
    const { isLeaving } = this.#ending
    return print('Group', { name: this.name, self: this.self.name, view: this.#view, isLeaving }, ...how)
  }

  protected override listenerAdded(name: string | symbol): void {
    super.listenerAdded(name)
    if (name === 'drain' && this.#sends.isOfferRefused) this.#reception.readAhead.begin()
  }

  /** @internal */
  consume(delivery: Delivery): void {
    this.#reception.readAhead.consume(delivery)
  }

  protected get sender(): Sender {
    return this.#channels.sender
  }

  protected after(ms: number, fire: () => void): void {
    this.#driver.after(ms, fire)
  }

  #deliver(batch: (DeliveredEvent | StateEvent)[], hasView: boolean): void {
    this.#sends.settle(batch, this.#engine.self.incarnation)
    const views = hasView ? batch.filter(event => event.type === 'view') : []
    this.#reception.push(batch)
    for (const view of views) this.#installed(view)
    this.#begin()
    // Also before: other members need the answers of the replicated states.
    this.#reception.flush()
    this.#sends.pump()
  }

  /** Resolves `join` if nothing is missing any longer. */
  #begin(): void {
    // In a group with logs, a member without one never votes.
    const neverVotes = !this.#options.voter || (this.#engine.isLogged && !this.hasLog)
    const hasRights = this.self.voter || (this.#view !== null && neverVotes)
    const isMissing = this.#reception.transfer.provider !== undefined || !hasRights
    if (this.#isReady || isMissing || this.#headcount < this.#options.expect) return
    this.#isReady = true
    this.events.begin()
    this.#ready.resolve(this)
    // One turn later, the application has added its listeners.
    this.#ports.clock.defer(() => this.#channels.requests.begin())
  }

  get #phase(): Phase {
    const { isClosed, isLeaving } = this.#ending
    return isClosed ? 'closed' : isLeaving ? 'leaving' : this.#isReady ? 'joined' : 'joining'
  }

  #installed({ view, change, agreed }: ViewEvent): void {
    this.#headcount = headcount(agreed)
    if (lacksVoters(agreed)) this.#waits.begin()
    this.#view = view
    this.#incarnation = this.#engine.self.incarnation
    this.#notices.view(view, change)
    this.#leaseWaiter.look()
    this.#sends.install(view)
  }

  #handle(event: EngineEvent): void {
    this.#notices.lost(this.#sends.handle(event), this.#ports.clock)
    this.#notices.handle(event)
    if (event.type === 'blocked') this.#waits.begin()
    else if (event.type === 'abandoned') this.#endLife()
    else if (event.type === 'excluded') this.#rejoin(event.reason)
    else if (event.type === 'closed') this.#close(event.error)
  }

  #endLife(): void {
    this.#life.renew()
    this.#channels.abandon()
  }

  /** The group has excluded this member, which rejoins as a new incarnation. Its port may have moved. */
  #rejoin(reason: ExclusionReason): void {
    this.#endLife()
    const incarnation = randomId(this.#config.random)
    const config = { ...this.#config, ...engineConfigOf(this.#options, this.#ports, this.#config.memory) }
    this.#engine = new Engine(config, incarnation, this.#ports.clock.now(), this.#engine.pastLife)
    this.#notices.excluded(incarnation, reason)
    this.#waits.begin()
    this.#reception.transfer.abandon()
    this.#driver.restart(this.#engine)
    if (this.#ending.isLeaving) this.#sends.leave(() => this.#reception.transfer.isGiving)
    this.#deliver([{ type: 'excluded', incarnation, reason }], false)
  }

  /** @param isOurs  this member can continue; otherwise it lacks the state or the log of the group */
  #stateFailed(error: TuttiError, isOurs: boolean): void {
    if (isOurs || this.#isReady) this.#notices.alert(error)
    if (!isOurs) this.#ready.reject(error)
    if (!isOurs) this.leave().catch(() => {})
  }

  #close(error: TuttiError | undefined): void {
    this.#life.end()
    this.#channels.abandon()
    const isUnexpected = this.#isReady && !this.#ending.isLeaving
    this.#ending.close(error)
    this.#sends.close(this.#ending.error)
    this.#channels.replicas.close(this.#ending.error)
    this.#leaseWaiter.end(this.#ending.error)
    // The 'lost' events come one turn later, and before 'left'.
    const reported = () => new Promise<void>(resolve => this.#ports.clock.defer(resolve))
    this.#driver
      .close(this.#reception.close())
      .then(reported, reported)
      .then(() => {
        if (!this.#isReady) this.#ready.reject(error ?? this.#ending.error)
        this.#sends.end()
        this.#reception.end()
        if (isUnexpected && error !== undefined) this.#notices.alert(error)
        this.outlet.safely(() => this.emit('left'))
        this.#ending.settle()
      })
  }
}
