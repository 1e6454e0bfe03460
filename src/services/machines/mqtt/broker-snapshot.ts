// The snapshot of the brokers' state is the packed list of its three tables. Both directions work in slices.

import { PatternTree } from '../../../base/pattern-tree.js'
import { GraphDecoder } from '../../msgpack/graph-reader.js'
import { MESSAGE } from '../../msgpack/index.js'
import { collectionParts, SLICE_BYTES, type Slices } from '../../msgpack/slices.js'
import { Extension } from '../../msgpack/types.js'
import type { Writer } from '../../msgpack/writer.js'
import type { SnapshotDecoder } from '../../replica/options.js'
import type { MqttSubscriber } from './broker-state.js'
import { BrokerState, type Capture, type Session, type Tables, TOPIC_FILTERS } from './broker-state.js'

/** The state as it is at this call. The parts are encoded when they are read. */
export function snapshotBroker(state: BrokerState): Iterable<Uint8Array> {
  const [sessions, retained, wills] = state.capture()
  return {
    *[Symbol.iterator]() {
      yield* collectionParts(Extension.map, pairsOf(sessions, writeSession), writer => writer.arrayHeader(3))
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
function* writeSession(writer: Writer, { subscriptions, outgoing, incoming }: Session): Slices {
  writer.objectHeader(3)
  writer.key('subscriptions')
  yield* writeValue(writer, subscriptions)
  writer.key('outgoing')
  writer.arrayHeader(outgoing.length)
  for (const packet of outgoing) yield* writeValue(writer, packet)
  writer.key('incoming')
  yield* writeValue(writer, incoming)
}

export class BrokerDecoder implements SnapshotDecoder<BrokerState> {
  readonly #tables = new GraphDecoder('tree')
  readonly #subscribers = new PatternTree<MqttSubscriber>(TOPIC_FILTERS)
  #unindexed: Iterator<Session> | undefined
  #indexedCount = 0

  write(part: Uint8Array): void {
    this.#tables.write(part)
    const [sessions] = (this.#tables.partial ?? []) as Partial<Tables>
    // The last session may be incomplete.
    if (sessions !== undefined) this.#index(sessions, sessions.size - 1)
  }

  end(): BrokerState {
    const tables = this.#tables.end() as Tables
    this.#index(tables[0], tables[0].size)
    return new BrokerState(tables, this.#subscribers)
  }

  #index(sessions: Tables[0], count: number): void {
    this.#unindexed ??= sessions.values()
    for (; this.#indexedCount < count; this.#indexedCount++)
      for (const [filter, subscriber] of this.#unindexed.next().value.subscriptions)
        this.#subscribers.add(filter, subscriber)
  }
}
