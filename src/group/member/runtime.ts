import { TuttiError } from '../../base/errors.js'
import type { Ports } from '../../base/ports.js'
import type { PersistentState } from '../../log/persistent-state.js'
import type { EngineConfig, RuntimeReport } from '../../protocol/contract/config.js'
import type { EngineEvent } from '../../protocol/contract/events.js'
import type { MemberEngine } from '../../protocol/engine/member-engine.js'
import { MemberContext } from '../../runtime/context.js'
import { DiskMonitor } from '../../runtime/disk-monitor.js'
import { Dispatcher } from '../../runtime/dispatcher.js'
import { Driver, type DriverSink } from '../../runtime/driver.js'
import { MemberParts } from '../../runtime/member-parts.js'
import { type CheckedOptions, engineConfigOf, LOG_TIMEOUT_MS, packetBytesOf } from '../../runtime/options.js'
import { SendManager } from '../../runtime/send-manager.js'
import { ServiceRegistry } from '../../runtime/service-registry.js'
import type { TransferListener } from '../../runtime/transfer.js'
import { Parking } from '../../runtime/unread/parking.js'
import { ReadAhead } from '../../runtime/unread/read-ahead.js'
import { retentionOf } from '../../services/checkpoint/retention.js'
import { EventGate } from '../../services/event-gate.js'
import { warnOfDamagedLog } from '../../services/log-healer.js'
import { Diagnostics, type ReportingGroup } from '../advice/diagnostics.js'
import { MergeLosses } from '../advice/merge-losses.js'
import { IsolationWatch } from '../advice/network-advice.js'
import { pendingCall } from '../advice/pending-call.js'
import { watchStrangers } from '../advice/strangers.js'
import { Drains } from '../drains.js'
import { GroupInternals } from '../internals.js'
import type { Messaging } from '../messenger.js'
import { awaitedNeighbours, type CrashTolerantServices, type Mode, type ModeHost, type ModeServices } from '../mode.js'
import { Joining } from './joining.js'
import { Leaving } from './leaving.js'
import { type MemberNetwork, stackNetwork } from './network.js'
import type { OpenChannel, OpenChannels } from './open-channels.js'
import { endStint, rejoin } from './stints.js'
import { WindDown } from './wind-down.js'

/** The `Group` whose member this is. */
export interface MemberOwner {
  readonly group: ReportingGroup & OpenChannel & Pick<Leaving, 'leave'>
  readonly channels: OpenChannels
  /** These settle `join`. */
  readonly resolve: () => void
  readonly reject: (error: TuttiError) => void
}

/**
 * Constructs the pieces of one member, connects them, and passes the engine's events to them. No message goes through
 * this class:
 *
 *     sent:      Messenger → SendManager → Driver → engine
 *     received:  engine → Driver → EventGate → Dispatcher → EventQueue → Listeners
 *
 * A piece that is given this object declares the fields that it uses. It reads none of them before `start`.
 */
export class MemberRuntime implements Messaging {
  readonly channels: OpenChannels
  readonly channelBytes: number
  readonly diagnostics: Diagnostics
  readonly network: MemberNetwork
  readonly disk: DiskMonitor
  readonly context: MemberContext
  readonly drains: Drains
  readonly sends: SendManager
  readonly readAhead: ReadAhead
  readonly parking: Parking
  readonly registry: ServiceRegistry
  readonly services: ModeServices
  readonly crashTolerant: CrashTolerantServices | undefined
  readonly parts = new MemberParts()
  readonly dispatcher: Dispatcher
  /** Undefined in a Byzantine group, which decides only what a quorum has on disk. */
  readonly gate: EventGate | undefined
  readonly windDown: WindDown
  readonly leaving: Leaving
  readonly internals: GroupInternals
  readonly #options: CheckedOptions
  readonly #ports: Ports
  readonly #mode: Mode
  readonly #persisted: PersistentState | undefined
  readonly #group: MemberOwner['group']
  readonly #joining: Joining
  readonly #mergeLosses: MergeLosses

  constructor(options: CheckedOptions, ports: Ports, mode: Mode, { group, channels, resolve, reject }: MemberOwner) {
    this.#options = options
    this.#ports = ports
    this.#mode = mode
    this.#persisted = mode.persisted
    this.#group = group
    this.channels = channels
    this.channelBytes = mode.channelBytes
    this.diagnostics = new Diagnostics(group, options, group.outlet, () => this.context.self)

    // The ports, the engine and its driver
    this.network = stackNetwork(options, ports, mode, this.diagnostics, () => this.context.driver)
    this.disk = this.#newDiskMonitor()
    const context = new MemberContext(options, this.#newDriver(), ports.clock, this.diagnostics, () =>
      pendingCall(this),
    )
    this.context = context

    // Sending and flow control
    const { queues } = channels
    this.drains = new Drains(group.outlet)
    this.sends = this.#newSendManager()
    this.readAhead = new ReadAhead(context, this.sends, queues, () => this.drains.isAwaited)
    this.parking = new Parking(context, queues, () => this.#heldOutsideQueues())

    // The services
    this.registry = new ServiceRegistry(context, this.sends, this.readAhead)
    this.services = mode.start(this.#modeHost())
    const { crashTolerant, parts } = this.services
    this.crashTolerant = crashTolerant

    // Joining and leaving
    this.#joining = new Joining(this, group.events, resolve)
    this.leaving = new Leaving(this, group, reject)
    this.windDown = new WindDown(context)
    this.windDown.readers.add(() => [...queues.values()].flatMap(({ loop }) => loop ?? []))

    // Receiving
    this.#mergeLosses = new MergeLosses(context, this.registry, crashTolerant?.replicas, this.diagnostics)
    this.parts.add(this.diagnostics, this.#joining, this.#mergeLosses, ...parts, new IsolationWatch(context))
    this.dispatcher = this.#newDispatcher()
    this.gate =
      crashTolerant && new EventGate(context, crashTolerant.durability, crashTolerant.replicas, this.dispatcher)

    this.internals = new GroupInternals(context, this.services, this.sends, this.readAhead, this.windDown)
  }

  start(): void {
    this.context.waits.begin()
    this.context.driver.start(this.gate ?? this.dispatcher)
  }

  /** The application has closed the channel, perhaps not for the first time. */
  closeChannel(channel: OpenChannel): void {
    if (!this.channels.delete(channel)) return
    this.drains.onChannelClosed(channel.outlet)
    const error = new TuttiError('ERR_TUTTI_LEFT', `the channel ${channel.name} is closed`)
    this.parts.onChannelClosed(channel.channelId, error)
  }

  /** @param past  the engine of the incarnation that the group has excluded */
  newEngine(past?: MemberEngine): MemberEngine {
    const config: EngineConfig = {
      ...engineConfigOf(this.#options, this.#ports, this.#persisted),
      disk: this.disk,
      isRelayed: to => this.network.relay?.isRelayed(to) ?? false,
      runtimeReport: () => this.#report(),
    }
    return this.#mode.newEngine(config, this.#ports.clock.now(), past)
  }

  // The events of the engine

  /** The sends learn of an event first, then the parts. Only then may it end the stint or the membership. */
  #onEvent(event: EngineEvent): void {
    const { context, diagnostics } = this
    if (event.type === 'abandoned' || event.type === 'excluded') this.gate?.end()
    if (event.type === 'quorum') context.reachability.onLease(event.hasQuorum, context.clock.now())
    const lost = this.sends.handle(event)
    if (lost.length > 0) {
      this.#mergeLosses.onLost()
      diagnostics.onLost(lost, context.clock)
    }
    this.parts.onEvent(event)
    switch (event.type) {
      case 'blocked':
        return context.waits.begin()
      case 'mismatch':
        return this.network.mismatches.report(event.cause, event.at, event.name)
      case 'lease-expired':
        return this.internals.onLapse()
      case 'abandoned':
        return endStint(this, event)
      case 'excluded':
        return rejoin(this, event)
      case 'removed':
        return this.#onRemoved()
      case 'closed':
        return this.leaving.close(event.error)
    }
  }

  #onRemoved(): void {
    if (this.context.lifecycle.isLeaving) return
    const problem = `an operator has removed this member from ${this.#options.group}`
    this.leaving.fail(new TuttiError('ERR_TUTTI_REMOVED', problem))
  }

  // How each piece is connected

  #newDiskMonitor(): DiskMonitor {
    return new DiskMonitor(this.#options.log?.timeoutMs ?? LOG_TIMEOUT_MS, {
      now: () => this.#ports.clock.now(),
      after: (ms, fire) => this.context.driver.after(ms, fire),
      onFault: (fault, before) => this.context.lifecycle.isClosed || this.diagnostics.disk(fault, before),
      onChange: () => this.context.driver.wake(),
    })
  }

  #newDriver(): Driver {
    const options = this.#options
    const { clock, random, log, network } = this.#ports
    const engine = this.newEngine()
    const sink: DriverSink = {
      onEvent: event => this.#onEvent(event),
      onNetworkError: error => this.diagnostics.onNetworkError(error),
      onResize: () => this.context.driver.resize(packetBytesOf(options, network)),
      onDrop: watchStrangers(options, this.#ports, this.network.mismatches),
      disk: this.disk,
      retention: retentionOf(options, clock, () => this.crashTolerant?.feed),
      onLogDamage: error => this.crashTolerant?.healer?.onDamage(error) ?? false,
      onLogLoss: error => this.crashTolerant?.healer?.onLoss(error) ?? false,
      onLogMended: () => this.crashTolerant?.healer?.onMended(),
      onDamagedLogInTheWay: outcome => warnOfDamagedLog(this.diagnostics, outcome),
      onLogError: error => this.leaving.close(error),
    }
    const ports = { network: this.network.port, clock, random, log }
    return new Driver(engine, ports, sink, options.heldBytesMax, this.#persisted)
  }

  #newSendManager(): SendManager {
    return new SendManager(this.context, {
      onHeld: isForReaders => {
        if (isForReaders) this.readAhead.begin()
        this.context.waits.begin()
      },
      onDrain: () => this.drains.emit(),
      holdsSafeSends: () => awaitedNeighbours(this.context, this.services) !== undefined,
    })
  }

  #newDispatcher(): Dispatcher {
    return new Dispatcher(this.context, {
      queues: this.channels.queues,
      channels: this.channels.byTag,
      services: this.registry,
      transfer: this.services.transfer,
      parts: this.parts,
      sends: this.sends,
      readAhead: this.readAhead,
      parking: this.parking,
      calls: this.crashTolerant?.calls,
      joining: this.#joining,
    })
  }

  #modeHost(): ModeHost {
    const { context, registry, diagnostics, disk, channels, sends } = this
    return {
      context,
      registry,
      diagnostics,
      disk,
      events: this.#group.events,
      memory: this.#ports.memory,
      register: this.#ports.host,
      transferListener: this.#transferListener(),
      request: (id, request) => channels.listenersOf(id)?.emitRequest(request) ?? false,
      stream: (id, stream) => context.driver.scope.run(() => channels.listenersOf(id)?.emitStream(stream) ?? false),
      isRead: tag => channels.queues.get(tag)?.isRead ?? false,
      refuse: refusal => this.leaving.refuse(refusal),
      onNeighboursKnown: () => {
        this.#joining.review()
        sends.onView()
        sends.pump()
      },
      onRegisterError: error => this.leaving.close(error),
      onLogError: error => this.leaving.close(error),
    }
  }

  #transferListener(): TransferListener {
    const { context, diagnostics } = this
    const group = this.#group
    return {
      onRestored: () => {
        context.driver.onStateReceived()
        this.#joining.review()
      },
      onOverwritten: hasMerged => context.lifecycle.hasJoined && diagnostics.onOverwritten(hasMerged),
      onError: error => this.leaving.fail(error),
      onReset: () => diagnostics.reset(),
      onGap: error => {
        const isReading = group.events.loop !== undefined || group.outlet.takesMessages || group.outlet.takesBatches
        if (isReading) queueMicrotask(() => group.emit('error', error))
      },
    }
  }

  /** The unread events that wait in the transfer or at the gate. */
  #heldOutsideQueues(): readonly unknown[] {
    const { held } = this.services.transfer
    return this.gate?.withTold(held) ?? held
  }

  #report(): RuntimeReport {
    return {
      sealing: this.network.sealed?.sealing,
      memoryUse: this.services.replicas.memory.use,
      unread: this.context.backlogs.stats,
      feed: this.crashTolerant?.feed.stats,
      relayed: this.network.relay?.stats.relayed,
    }
  }
}
