// The snapshot of a replicated state is a packed list of the parts that its machine has returned.

import { createHash } from 'node:crypto'
import { allocate } from '../../protocol/byzantine/block.js'
import { packState, STATE } from '../msgpack/index.js'
import { ValueReader } from '../msgpack/reader.js'
import { atOnce } from '../msgpack/slices.js'
import { Writer } from '../msgpack/writer.js'
import { CustomMachine } from '../replica/custom-machine.js'
import type { Machine } from '../replica/options.js'
import { decoderOf, snapshotOf, type TreeEncoding } from '../replica/snapshot.js'
import type { Steps } from './scheduler.js'

export const SLICE_BYTES = 131_072
/** Handling a part or a change costs about as much as this many further bytes. */
export const ITEM_COST = 128
/** Hashing and copying are this many times faster than encoding. */
const HASH_SPEEDUP = 4

/** Honest members must write the same bytes, which they would not if those told which objects are shared. */
export const BYZANTINE_ENCODING: TreeEncoding = { readers: 'a Byzantine group', encode: packState }

/** The parts of the state as it is at this call. */
export function partsOf(machine: Machine, state: unknown): Iterable<Uint8Array> {
  const parts = atOnce(snapshotOf(machine, { state }, { tree: BYZANTINE_ENCODING })).chunks
  // These parts may read the state itself, or share memory with it.
  const isVolatile = Array.isArray(parts) || (machine instanceof CustomMachine && machine.hasGenerator)
  return isVolatile ? Array.from(parts, part => new Uint8Array(part)) : parts
}

export function* encodeSnapshot(parts: Iterable<Uint8Array>): Steps<{ bytes: Uint8Array; digest: string }> {
  const writer = new Writer()
  const chunks: Uint8Array[] = []
  const flush = (): Uint8Array => {
    const chunk = writer.bytes()
    writer.reset()
    return chunk
  }
  let count = 0
  for (const part of parts) {
    writer.write(part.constructor === Uint8Array ? part : new Uint8Array(part), STATE)
    count++
    if (writer.length >= SLICE_BYTES) chunks.push(flush())
    // An empty part stands for work that has no bytes yet.
    yield (part.length || SLICE_BYTES / 2) + ITEM_COST
  }
  chunks.push(flush())
  writer.arrayHeader(count)
  chunks.unshift(flush())
  const bytes = allocate(chunks.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const chunk of chunks) {
    bytes.set(chunk, at)
    at += chunk.length
    yield chunk.length / HASH_SPEEDUP
  }
  return { bytes, digest: yield* digestInSteps([bytes]) }
}

export function* decodeSnapshot(machine: Machine, snapshot: Uint8Array): Steps<unknown> {
  const decoder = decoderOf(machine)
  const reader = new ValueReader(snapshot, 'exact')
  for (let count = reader.arrayLength(); count > 0; count--) {
    const part = reader.read() as Uint8Array
    decoder.write(part)
    yield part.length + ITEM_COST
  }
  return decoder.end()
}

export function* digestInSteps(chunks: readonly Uint8Array[]): Steps<string> {
  const hash = createHash('sha256')
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += HASH_SPEEDUP * SLICE_BYTES) {
      const slice = chunk.subarray(at, at + HASH_SPEEDUP * SLICE_BYTES)
      hash.update(slice)
      yield slice.length / HASH_SPEEDUP + ITEM_COST
    }
  }
  return hash.digest('hex')
}
