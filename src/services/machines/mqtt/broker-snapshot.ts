// The snapshot of the brokers' state is the packed list of its three tables. Both directions work in slices.
//
// The packets of the queues are numbered from 0, in the order in which they are written. A compact snapshot writes a
// message only in the first queue that has it, and refers to that number in the others.

import { isDeepStrictEqual } from 'node:util'
import { PatternTree } from '../../../base/pattern-tree.js'
import { GraphDecoder } from '../../msgpack/graph-reader.js'
import { MESSAGE } from '../../msgpack/index.js'
import { collectionParts, SLICE_BYTES, type Slices } from '../../msgpack/slices.js'
import { Extension } from '../../msgpack/types.js'
import type { Writer } from '../../msgpack/writer.js'
import type { SnapshotDecoder } from '../contract.js'
import { BrokerSize } from './broker-size.js'
import type { MqttSubscriber } from './broker-state.js'
import { BrokerState, type Capture, type Session, type Tables, TOPIC_FILTERS } from './broker-state.js'
import { originalOf, type PacketId, withMessageId } from './packet.js'

type Reference = [packet: number, messageId?: number]
type PacketEncoder = (queued: PacketId) => PacketId | Reference

/** Repeats each message in every queue that has it. */
export const snapshotBroker = (state: BrokerState): Iterable<Uint8Array> => partsOf(state, () => queued => queued)

export const compactSnapshot = (state: BrokerState): Iterable<Uint8Array> => partsOf(state, referringEncoder)

function referringEncoder(): PacketEncoder {
  const numbers = new Map<PacketId, number>()
  return queued => {
    const message = originalOf(queued)
    const number = numbers.get(message)
    if (number !== undefined) return queued.messageId === undefined ? [number] : [number, queued.messageId]
    numbers.set(message, numbers.size)
    return queued
  }
}

/**
 * The state as it is at this call. The parts are encoded when they are read.
 * @param newEncoder  is called for each pass over the sessions
 */
function partsOf(state: BrokerState, newEncoder: () => PacketEncoder): Iterable<Uint8Array> {
  const [sessions, retained, wills] = state.capture()
  const writeSessions = (writer: Writer): Slices => {
    const encode = newEncoder()
    return pairsOf(sessions, (_, session) => writeSession(writer, session, encode))(writer)
  }
  return {
    *[Symbol.iterator]() {
      yield* collectionParts(Extension.map, writeSessions, writer => writer.arrayHeader(3))
      yield* collectionParts(Extension.map, pairsOf(retained, writeValue))
      yield* collectionParts(Extension.map, pairsOf(wills, writeValue))
    },
  }
}

const pairsOf = <Value>({ keys, values }: Capture<Value>, write: (writer: Writer, value: Value) => Slices) =>
  function* (writer: Writer): Slices {
    writer.arrayHeader(keys.length)
    for (const [i, key] of keys.entries()) {
      writer.arrayHeader(2)
      writer.primitive(key)
      yield* write(writer, values[i])
    }
  }

function* writeValue(writer: Writer, value: unknown): Slices {
  writer.write(value, MESSAGE)
  if (writer.length >= SLICE_BYTES) yield
}

/** The queue of one absent client can be most of the state. */
function* writeSession(writer: Writer, { subscriptions, outgoing, incoming }: Session, encode: PacketEncoder): Slices {
  writer.objectHeader(3)
  writer.key('subscriptions')
  yield* writeValue(writer, subscriptions)
  writer.key('outgoing')
  writer.arrayHeader(outgoing.length)
  for (const packet of outgoing) yield* writeValue(writer, encode(packet))
  writer.key('incoming')
  yield* writeValue(writer, incoming)
}

/** Reads both kinds of snapshots. Either way, the queues of the result share their messages. */
export class BrokerDecoder implements SnapshotDecoder<BrokerState> {
  readonly memory = new BrokerSize()
  readonly #tables = new GraphDecoder('tree')
  readonly #subscribers = new PatternTree<MqttSubscriber>(TOPIC_FILTERS)
  /** The packets of the queues: by their number, and by broker and counter. */
  readonly #numbered: PacketId[] = []
  readonly #identified = new Map<string, PacketId[]>()
  readonly #indexing = this.#index()
  #hasEnded = false

  write(part: Uint8Array): void {
    this.#tables.write(part)
    this.#indexing.next()
  }

  end(): BrokerState {
    const tables = this.#tables.end() as Tables
    this.#hasEnded = true
    this.#indexing.next()
    return new BrokerState(tables, this.#subscribers, this.memory)
  }

  /** Follows the decoding of the tables, and yields whenever it needs the next part. */
  *#index(): Slices {
    const table = <At extends 0 | 1 | 2>(at: At): Tables[At] => (this.#tables.partial as Tables)?.[at]
    yield* this.#until(() => table(0)?.size > 0)
    let count = 0
    for (const session of table(0).values()) {
      yield* this.#indexSession(session)
      count++
      yield* this.#until(() => table(0).size > count)
    }
    // Only the end of the snapshot ends that loop, so the other tables are complete.
    for (const packet of table(1).values()) this.memory.countPacket(packet, 1)
    for (const { packet } of table(2).values()) this.memory.countPacket(packet, 1)
  }

  /** A field or a packet is complete once the next one has begun. */
  *#indexSession(session: Session): Slices {
    yield* this.#until(() => session.outgoing !== undefined)
    const { subscriptions, outgoing } = session
    this.memory.countSession(1)
    for (const [filter, subscriber] of subscriptions) {
      this.#subscribers.add(filter, subscriber)
      this.memory.countSubscription(filter, 1)
    }
    for (let at = 0; ; at++) {
      while (outgoing[at + 1] === undefined && session.incoming === undefined && !this.#hasEnded) yield
      if (at === outgoing.length) return
      outgoing[at] = this.#shared(outgoing[at])
      this.memory.countQueued(outgoing[at], 1)
    }
  }

  *#until(isDecoded: () => boolean): Slices {
    while (!this.#hasEnded && !isDecoded()) yield
  }

  #shared(entry: PacketId | Reference): PacketId {
    if (Array.isArray(entry)) {
      const message = this.#numbered[entry[0]]
      if (message === undefined) throw new TypeError('an MQTT queue refers to an unknown message')
      return withMessageId(message, entry[1])
    }
    const message = entry.brokerId === undefined ? entry : this.#firstOf(entry)
    this.#numbered.push(message)
    return withMessageId(message, entry.messageId)
  }

  /** The first packet with the same message. */
  #firstOf(packet: PacketId): PacketId {
    const key = `${packet.brokerCounter} ${packet.brokerId}`
    // Before 0.7: a broker with a fixed id uses the same counters again after a restart.
    const namesakes = this.#identified.get(key) ?? []
    const known = namesakes.find(each => isDeepStrictEqual({ ...each, messageId: 0 }, { ...packet, messageId: 0 }))
    const first = known ?? withMessageId(packet, undefined)
    if (known === undefined) this.#identified.set(key, [...namesakes, first])
    return first
  }
}
