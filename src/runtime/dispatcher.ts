import { type DeliveredEvent, Delivery, type StateEvent } from '../delivery.js'
import type { Engine } from '../engine/engine.js'
import { TuttiError } from '../errors.js'
import type { Channel } from '../group/channel.js'
import type { Channels } from '../group/channels.js'
import type { Checkpoint } from '../services/checkpoint/checkpointer.js'
import { LogTransfer } from '../services/transfer/log-transfer.js'
import { SnapshotTransfer } from '../services/transfer/snapshot-transfer.js'
import { countDrop } from '../view/counters.js'
import { TAG_BYTES } from '../wire/channel-tags.js'
import type { Driver } from './driver.js'
import type { EventQueue } from './event-queue.js'
import type { CheckedOptions } from './options.js'
import { ReadAhead } from './read-ahead.js'
import type { SendManager } from './send-manager.js'
import type { Service } from './service.js'
import type { ServiceChannel } from './service-channel.js'
import type { Transfer } from './transfer.js'

/** The parts of a group that receive its events. */
export interface ReceptionHost {
  readonly driver: Driver
  /** This member's engine; another one after it was excluded. */
  engine(): Engine
  readonly sends: SendManager
  channels(): Channels
  /** See ReplayHost. */
  reset(): boolean
  /** The sequence of the group itself. */
  readonly events: EventQueue
  /** An offer was refused, and code of the application waits for 'drain'. */
  isDrainAwaited(): boolean
  /** See TransferHost. */
  stateRestored(): void
  stateFailed(error: TuttiError, isOurs: boolean): void
}

/** Gives each view and message to the sequences that it belongs to: that of the group, and one for each open channel. */
export class Dispatcher {
  /** By tag. */
  readonly channels = new Map<number, Channel>()
  readonly readAhead: ReadAhead
  /** By tag. */
  readonly #services = new Map<number, { readonly channel: ServiceChannel; readonly service: Service }>()
  readonly transfer: Transfer
  /** Index of the last message in total order that this member has delivered. */
  index = 0
  readonly #events: EventQueue
  readonly #history: LogTransfer | undefined
  /** Whether the application receives the messages to the group. */
  readonly #receives: boolean

  constructor(options: CheckedOptions, host: ReceptionHost) {
    const { state, heldBytesMax, windowBytesMax, receive } = options
    const { driver, engine, events, sends } = host
    const readAhead = new ReadAhead({ ...host, sequences: () => this.#sequences }, windowBytesMax)
    this.readAhead = readAhead
    this.#events = events
    this.#receives = receive
    const exchange = {
      events,
      send: (to: string, data: Uint8Array, messageClass: number) => sends.transfer(to, data, messageClass),
      payloadBytesMax: () => engine().messageBytesMax - TAG_BYTES,
      nextTurn: () => new Promise<void>(resolve => driver.after(0, resolve)),
      member: (incarnation: string) => engine().view.members.find(member => member.incarnation === incarnation)!,
      setAside: (delivery: Delivery) => readAhead.setAside(delivery),
      consume: (delivery: Delivery) => readAhead.consume(delivery),
      dropped: () => countDrop(engine().counters, 'message'),
      release: (held: DeliveredEvent[]) => {
        events.push(held)
        events.flush()
      },
      restored: () => {
        driver.stateReceived()
        host.stateRestored()
      },
      failed: host.stateFailed,
    }
    const { journal } = driver
    if (journal === undefined) {
      this.transfer = new SnapshotTransfer(state, heldBytesMax, exchange)
      return
    }
    this.transfer = this.#history = new LogTransfer(journal, options, {
      ...exchange,
      replicas: () => host.channels().replicas,
      confirm: () => host.channels().confirmations.confirm(),
      index: () => this.index,
      after: (ms, fire) => driver.after(ms, fire),
      reset: host.reset,
    })
  }

  register(channel: ServiceChannel, service: Service): void {
    this.#services.set(channel.tag, { channel, service })
  }

  /** Adds events. The caller does not use the array again. */
  push(batch: (DeliveredEvent | StateEvent)[]): void {
    this.index = lastIndexOf(batch) ?? this.index
    if (this.#isForGroup(batch)) return this.#toGroup(batch)
    let own: DeliveredEvent[] = []
    for (const event of batch) {
      if (event.type === 'state') {
        this.#toGroup(own)
        own = []
        this.transfer.exchange(event)
      } else if (event instanceof Delivery && event.channel !== 0) this.#toChannel(event)
      else {
        if (!(event instanceof Delivery)) for (const { events } of this.channels.values()) events.push([event])
        if (event.type === 'view') for (const { channel } of this.#services.values()) channel.push(event)
        own.push(event)
      }
    }
    this.#toGroup(own)
  }

  /** See Group. */
  async checkpoint(state?: Checkpoint): Promise<{ readonly index: number }> {
    if (this.#history === undefined) throw new TuttiError('ERR_TUTTI_OPTION', 'this member keeps no log')
    return this.#history.checkpoints.save(state)
  }

  /** This member closes. Resolves when its log can be closed. */
  async close(): Promise<void> {
    await this.#history?.close()
  }

  flush(): void {
    this.#events.flush()
    for (const { channel, service } of this.#services.values()) channel.flush(service)
    for (const { events } of [...this.channels.values()]) events.flush()
  }

  /** This member has left. */
  end(): void {
    this.transfer.end(() => {
      for (const events of this.#sequences) events.end()
    })
  }

  get #sequences(): EventQueue[] {
    return [this.#events, ...[...this.channels.values()].map(({ events }) => events)]
  }

  #isForGroup(batch: readonly (DeliveredEvent | StateEvent)[]): batch is DeliveredEvent[] {
    for (const event of batch) {
      const isMessage = event instanceof Delivery
      if (isMessage ? event.channel !== 0 : event.type === 'state' || this.channels.size > 0) return false
    }
    return true
  }

  #toGroup(batch: DeliveredEvent[]): void {
    if (batch.length === 0 || this.transfer.hold(batch)) return
    this.readAhead.add(batch, this.#events)
    this.#events.push(this.#receives ? batch : this.readAhead.discard(batch))
  }

  #toChannel(delivery: Delivery): void {
    if (this.transfer.received(delivery)) return
    const reserved = this.#services.get(delivery.channel)
    if (reserved !== undefined) return reserved.channel.push(delivery)
    const channel = this.channels.get(delivery.channel)
    // This member has not opened the channel.
    if (channel === undefined) return this.readAhead.consume(delivery)
    this.readAhead.add([delivery], channel.events)
    channel.events.push([delivery])
  }
}

function lastIndexOf(batch: readonly (DeliveredEvent | StateEvent)[]): number | undefined {
  for (let i = batch.length - 1; i >= 0; i--) {
    const event = batch[i]
    if (event.type === 'state') return event.index
    if (event instanceof Delivery && event.index !== undefined) return event.index + event.count - 1
  }
  return undefined
}
