import type { Member } from '../../base/types.js'
import { bytes, listOf, MessageFormat, objectOf, text, tupleOf } from '../formats.js'
import { pack, unpackState } from '../msgpack/index.js'
import type { ChangeOrigin, ReplicaOptions, SnapshotDecoder } from './contract.js'
import { SLOT_BYTES, StateSize } from './state-size.js'
import { isSameStored, loadBytes, type StoredBytes, storeBytes } from './stored-bytes.js'

/** The value stays packed, so only a member with a subscriber decodes it. */
export type TopicChange = readonly ['retain', topic: string, value: Uint8Array] | readonly ['clear', topic: string]

export const TOPIC_CHANGE = new MessageFormat<TopicChange>({ retain: [text, bytes], clear: [text] })

/** A retained value is never changed in place, so snapshots and subscriptions can share it with the state. */
export class RetainedValue {
  readonly topic: string
  readonly stored: StoredBytes
  readonly from: Member

  constructor(topic: string, value: Uint8Array, from: Member) {
    this.topic = topic
    this.stored = storeBytes(Buffer.from(value.buffer, value.byteOffset, value.length), 0, value.length, value.length)
    this.from = from
  }

  /** The packed value. */
  get value(): Uint8Array {
    const { buffer, byteOffset, length } = loadBytes(this.stored)
    return new Uint8Array(buffer, byteOffset, length)
  }

  equals(other: RetainedValue | undefined): boolean {
    return other?.from.incarnation === this.from.incarnation && isSameStored(other.stored, this.stored)
  }
}

/** By topic, in the order of publication. Change it with `retain` and `remove`, which keep its size. */
export class RetainedValues extends Map<string, RetainedValue> {
  readonly memory = new StateSize()

  retain(value: RetainedValue): void {
    this.remove(value.topic)
    this.set(value.topic, value)
    this.memory.count(value.topic, value.stored, 1)
  }

  remove(topic: string): void {
    const previous = this.get(topic)
    if (this.delete(topic)) this.memory.count(topic, previous!.stored, -1)
  }
}

export const TOPICS_MACHINE: ReplicaOptions<RetainedValues, TopicChange> = {
  initial: () => new RetainedValues(),
  apply,
  snapshot: values => {
    const all = [...values.values()]
    return { [Symbol.iterator]: () => blocksOf(all) }
  },
  decoder: (former?: RetainedValues) => new BlockDecoder(former),
  sizeOf: ({ memory }) => memory,
}

const isRetain = tupleOf(kind => kind === 'retain', text, bytes)
const isClear = tupleOf(kind => kind === 'clear', text)

function apply(values: RetainedValues, change: TopicChange, { from }: ChangeOrigin): undefined {
  if (!isRetain(change) && !isClear(change)) throw new TypeError('this is not a change of retained values')
  if (change[0] === 'retain') values.retain(new RetainedValue(change[1], change[2], from))
  else values.remove(change[1])
}

/**
 * A snapshot is a sequence of these, each after its size. A value names its publisher by the place in the first list.
 */
type Block = readonly [publishers: Member[], values: (readonly [topic: string, value: Uint8Array, publisher: number])[]]

const BLOCK_BYTES = 65_536
const SIZE_BYTES = 4

const isBlock = tupleOf(
  listOf(objectOf({ name: text, incarnation: text })),
  listOf(tupleOf(text, bytes, Number.isInteger)),
)

function* blocksOf(all: readonly RetainedValue[]): Generator<Uint8Array> {
  for (let next = 0; next < all.length;) {
    const [publishers, values]: Block = [[], []]
    const places = new Map<Member, number>()
    for (let size = 0; next < all.length && size < BLOCK_BYTES; next++) {
      const { topic, value, from } = all[next]
      if (!places.has(from)) places.set(from, publishers.push(from) - 1)
      values.push([topic, value, places.get(from)!])
      size += topic.length + value.length
    }
    const block = pack([publishers, values])
    const size = Buffer.alloc(SIZE_BYTES)
    size.writeUInt32BE(block.length)
    yield Buffer.concat([size, block])
  }
}

class BlockDecoder implements SnapshotDecoder<RetainedValues> {
  readonly memory = new StateSize()
  readonly #values = new RetainedValues()
  readonly #former: RetainedValues | undefined
  #pending: Uint8Array[] = []
  #pendingBytes = 0
  #neededBytes = SIZE_BYTES

  constructor(former: RetainedValues | undefined) {
    this.#former = former
  }

  write(part: Uint8Array): void {
    this.#pending.push(new Uint8Array(part))
    this.#pendingBytes += part.length
    if (this.#pendingBytes < this.#neededBytes) return
    let rest = Buffer.concat(this.#pending)
    for (;;) {
      this.#neededBytes = SIZE_BYTES + (rest.length < SIZE_BYTES ? 0 : rest.readUInt32BE())
      if (rest.length < this.#neededBytes) break
      this.#add(unpackState(rest.subarray(SIZE_BYTES, this.#neededBytes)))
      rest = rest.subarray(this.#neededBytes)
    }
    this.#pending = [rest]
    this.#pendingBytes = rest.length
  }

  end(): RetainedValues {
    if (this.#pendingBytes > 0) throw new Error('the snapshot of the retained values is incomplete')
    return this.#values
  }

  #add(block: Block): void {
    if (!isBlock(block) || block[1].some(([, , publisher]) => block[0][publisher] === undefined))
      throw new TypeError('this is not a snapshot of retained values')
    for (const [topic, value, publisher] of block[1]) {
      const [retained, known] = [new RetainedValue(topic, value, block[0][publisher]), this.#former?.get(topic)]
      const isShared = retained.equals(known)
      this.#values.retain(isShared ? known! : retained)
      if (isShared) this.memory.heapBytes += SLOT_BYTES
      else this.memory.count(topic, retained.stored, 1)
    }
  }
}
