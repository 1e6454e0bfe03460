// In a Map, looking up, adding and evicting a result would cost a member more than all else that it does for a change.
// So the results are a queue of records in append-only blocks, which snapshots share, with an open-addressed index.
//
//   record:  length of the id u16 · length of the result u32 · packed id · encoded result
import { randomInt } from 'node:crypto'
import { readU16, readU32, writeU16, writeU32 } from '../../../wire/header.js'

const HEADER_BYTES = 6
const BLOCK_BYTES = 49_152
/** A slot has a hash, which is 0 if it is free, the number of a block, and an offset in that. */
const SLOT_WORDS = 3
/** Clients choose the ids, and must not be able to make them collide. Nothing observable depends on this. */
const SEED = randomInt(2 ** 31)

type ResultRecord = [id: Uint8Array, result: Uint8Array]

interface Block {
  readonly bytes: Uint8Array
  used: number
}

/** Results in the order in which they were added, which can also be found by their ids. */
export class ResultQueue {
  size = 0
  readonly #blocks: Block[] = []
  /** The number of the first block, and the offset of the oldest record in it. */
  #firstBlock = 0
  #oldestAt = 0
  #mask = 15
  #slots = new Int32Array(SLOT_WORDS * (this.#mask + 1))

  get oldest(): ResultRecord {
    return recordAt(this.#blocks[0].bytes, this.#oldestAt)
  }

  /** From the oldest to the newest. Later changes do not affect these bytes. */
  get records(): Uint8Array[] {
    return this.#blocks.map(({ bytes, used }, i) => bytes.subarray(i === 0 ? this.#oldestAt : 0, used))
  }

  get(id: Uint8Array): Uint8Array | undefined {
    const slots = this.#slots
    const hash = hashOf(id, 0, id.length)
    for (let slot = this.#homeOf(hash); slots[slot] !== 0; slot = this.#after(slot)) {
      if (slots[slot] !== hash) continue
      const { bytes } = this.#blocks[(slots[slot + 1] - this.#firstBlock) | 0]
      const [found, result] = recordAt(bytes, slots[slot + 2])
      if (Buffer.compare(found, id) === 0) return result
    }
    return undefined
  }

  /** Copies an id that the queue lacks, with its result. */
  push(id: Uint8Array, result: Uint8Array): void {
    const length = HEADER_BYTES + id.length + result.length
    const block = this.#blockWithRoom(length)
    const { bytes, used } = block
    writeU16(bytes, used, id.length)
    writeU32(bytes, used + 2, result.length)
    bytes.set(id, used + HEADER_BYTES)
    bytes.set(result, used + HEADER_BYTES + id.length)
    block.used += length
    if (2 * ++this.size > this.#mask) this.#grow()
    this.#index(hashOf(id, 0, id.length), this.#firstBlock + this.#blocks.length - 1, used)
  }

  #blockWithRoom(length: number): Block {
    const last = this.#blocks.at(-1)
    if (last !== undefined && last.used + length <= last.bytes.length) return last
    const block = { bytes: new Uint8Array(Math.max(length, BLOCK_BYTES)), used: 0 }
    this.#blocks.push(block)
    return block
  }

  #homeOf(hash: number): number {
    return SLOT_WORDS * (hash & this.#mask)
  }

  #after(slot: number): number {
    return slot === SLOT_WORDS * this.#mask ? 0 : slot + SLOT_WORDS
  }

  #index(hash: number, block: number, at: number): void {
    const slots = this.#slots
    let slot = this.#homeOf(hash)
    while (slots[slot] !== 0) slot = this.#after(slot)
    slots[slot] = hash
    slots[slot + 1] = block
    slots[slot + 2] = at
  }

  #grow(): void {
    const former = this.#slots
    this.#slots = new Int32Array(2 * former.length)
    this.#mask = 2 * this.#mask + 1
    for (let slot = 0; slot < former.length; slot += SLOT_WORDS)
      if (former[slot] !== 0) this.#index(former[slot], former[slot + 1], former[slot + 2])
  }

  /** Removes the oldest record, and returns the length of its result. */
  shift(): number {
    const slots = this.#slots
    const { bytes, used } = this.#blocks[0]
    const at = this.#oldestAt
    let slot = this.#homeOf(hashOf(bytes, at + HEADER_BYTES, readU16(bytes, at)))
    while (slots[slot + 1] !== this.#firstBlock || slots[slot + 2] !== at) slot = this.#after(slot)
    slots[slot] = 0
    // A search ends at a free slot, so the rest of the cluster is indexed again.
    for (slot = this.#after(slot); slots[slot] !== 0; slot = this.#after(slot)) {
      const hash = slots[slot]
      slots[slot] = 0
      this.#index(hash, slots[slot + 1], slots[slot + 2])
    }
    this.size--
    this.#oldestAt = endOf(bytes, at)
    if (this.#oldestAt === used) {
      this.#blocks.shift()
      this.#firstBlock = (this.#firstBlock + 1) | 0
      this.#oldestAt = 0
    }
    return readU32(bytes, at + 2)
  }
}

/** Visits the complete records at the beginning of these bytes, and returns the rest. */
export function visitRecords(bytes: Uint8Array, visit: (...record: ResultRecord) => void): Uint8Array {
  let at = 0
  for (; at + HEADER_BYTES <= bytes.length && endOf(bytes, at) <= bytes.length; at = endOf(bytes, at))
    visit(...recordAt(bytes, at))
  return bytes.subarray(at)
}

const endOf = (bytes: Uint8Array, at: number): number => at + HEADER_BYTES + readU16(bytes, at) + readU32(bytes, at + 2)

function recordAt(bytes: Uint8Array, at: number): ResultRecord {
  const resultAt = at + HEADER_BYTES + readU16(bytes, at)
  return [bytes.subarray(at + HEADER_BYTES, resultAt), bytes.subarray(resultAt, endOf(bytes, at))]
}

/** Never 0. */
function hashOf(bytes: Uint8Array, from: number, length: number): number {
  const end = from + length
  let hash = SEED ^ length
  for (let at = from; at < end; at += 2) {
    hash = Math.imul(hash ^ bytes[at] ^ (at + 1 < end ? bytes[at + 1] << 8 : 0), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return hash || 1
}
