// A snapshot is what the machine's `snapshot` returns, or else the packed state. That of a custom state with results or
// with an object graph is *extended* by a preamble, which earlier releases cannot read:
//
//   MAGIC  <[isGraph, forgotten, count]>  <[ids, results]> …  the state
//
// Each frame in angle brackets is packed, and preceded by its length as a big-endian u32.
import type { TurnBudget } from '../../runtime/turn-budget.js'
import { unpackGraph } from '../msgpack/graph-reader.js'
import { packState, unpackState } from '../msgpack/index.js'
import { CustomMachine } from './custom-machine.js'
import { type StateContent, stepsOf } from './machine.js'
import type { Machine, SnapshotDecoder } from './options.js'
import { type EncodedResult, ResultTable } from './results.js'

/** Neither MessagePack nor UTF-8 begins like this. */
const MAGIC = Buffer.from('\xc1tutti state\xc1\x05', 'latin1')
const LENGTH_BYTES = 4
const FRAME_BYTES = 32_768

export interface StateSnapshot {
  readonly chunks: Iterable<Uint8Array>
  readonly isExtended: boolean
}

/** How to encode a state for readers that know only trees. */
export interface TreeEncoding {
  /** Who they are, for a warning. */
  readonly readers: string
  encode(state: unknown): Uint8Array
}

/** @param head  the first bytes of a snapshot */
export const isExtended = (head: Uint8Array): boolean => MAGIC.equals(head.subarray(0, MAGIC.length))

export function snapshotOf(machine: Machine, { state, results }: StateContent, tree?: TreeEncoding): StateSnapshot {
  const { parts, isGraph = false } = encodeState(machine, state, tree)
  if (!isGraph && results === undefined) return { chunks: parts, isExtended: false }
  const [ids, encoded] = results?.list() ?? [[], []]
  function* chunks(head: Uint8Array): Generator<Uint8Array> {
    yield head
    yield* resultFrames(ids, encoded)
    yield* parts
  }
  const head = Buffer.concat([MAGIC, frame([isGraph, results?.forgotten ?? 0, ids.length])])
  return { chunks: chunks(new Uint8Array(head)), isExtended: true }
}

function encodeState(
  machine: Machine,
  state: unknown,
  tree: TreeEncoding | undefined,
): { parts: Iterable<Uint8Array>; isGraph?: boolean } {
  const { snapshot } = machine
  const isCustom = machine instanceof CustomMachine
  if (snapshot !== undefined) return { parts: isCustom ? begun(snapshot(state)) : snapshot(state) }
  if (!isCustom || !machine.isPacked) return { parts: [(tree?.encode ?? packState)(state)] }
  const { bytes, beyondTree } = machine.pack(state)
  if (tree === undefined) return { parts: [bytes], isGraph: beyondTree !== undefined }
  if (beyondTree !== undefined) {
    const problem = `${beyondTree}, which a snapshot for ${tree.readers} cannot keep, so the copies may come to differ`
    machine.warnOnce('TUTTI_LOSSY_SNAPSHOT', problem, 'tree')
  }
  return { parts: [tree.encode(state)] }
}

/** Runs a generator up to its first part, so that what it copies there is the state as of this call. */
function begun(parts: Iterable<Uint8Array>): Iterable<Uint8Array> {
  if (Object.prototype.toString.call(parts) !== '[object Generator]') return parts
  const first = parts[Symbol.iterator]().next()
  return (function* (): Generator<Uint8Array> {
    if (!first.done) yield first.value
    yield* parts
  })()
}

function* resultFrames(ids: readonly string[], results: readonly EncodedResult[]): Generator<Uint8Array> {
  for (let from = 0, to = 0; from < ids.length; from = to) {
    for (let bytes = 0; to < ids.length && bytes < FRAME_BYTES; to++) bytes += ids[to].length + results[to].length
    yield frame([ids.slice(from, to), results.slice(from, to)])
  }
}

function frame(value: unknown): Uint8Array {
  const body = packState(value)
  const bytes = new Uint8Array(LENGTH_BYTES + body.length)
  new DataView(bytes.buffer).setUint32(0, body.length)
  bytes.set(body, LENGTH_BYTES)
  return bytes
}

export async function restore(
  machine: Machine,
  parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  budget: TurnBudget,
): Promise<StateContent> {
  const decoder = new ContentDecoder(machine)
  for await (const part of parts) {
    decoder.write(part)
    if (budget.spend(stepsOf(part))) await budget.renewed()
  }
  return decoder.end()
}

/** Decodes a snapshot, extended or not, whose parts may be split anywhere. */
export class ContentDecoder implements SnapshotDecoder<StateContent> {
  readonly #machine: Machine
  /** Undefined until the preamble has ended, or it is clear that there is none. */
  #state: SnapshotDecoder<unknown> | undefined
  readonly #parts: Uint8Array[] = []
  #length = 0
  readonly #preamble = this.#readPreamble()
  /** The number of bytes that the preamble waits for. */
  #wanted = MAGIC.length
  #results: ResultTable | undefined

  constructor(machine: Machine) {
    this.#machine = machine
    if (!(machine instanceof CustomMachine)) this.#begin(decoderOf(machine))
  }

  write(part: Uint8Array): void {
    if (this.#state !== undefined) return this.#state.write(part)
    this.#parts.push(part)
    this.#length += part.length
    while (this.#state === undefined && this.#length >= this.#wanted) this.#wanted = this.#preamble.next().value ?? 0
  }

  end(): StateContent {
    if (this.#state === undefined) this.#preamble.next()
    if (this.#state === undefined) throw incomplete()
    return { state: this.#state.end(), results: this.#results }
  }

  /** Yields the number of bytes that it takes next. */
  *#readPreamble(): Generator<number, undefined> {
    if (!isExtended(Buffer.concat(this.#parts, MAGIC.length))) return this.#begin(decoderOf(this.#machine))
    this.#take(MAGIC.length)
    const [isGraph, forgotten, count] = yield* this.#readFrame<[boolean, number, number]>()
    const table = new ResultTable(forgotten)
    while (table.recorded < forgotten + count) {
      const [ids, results] = yield* this.#readFrame<[string[], EncodedResult[]]>()
      for (const [at, id] of ids.entries()) table.add(id, results[at], count)
    }
    if (count > 0) this.#results = table
    return this.#begin(isGraph ? wholeDecoder(parts => unpackGraph(Buffer.concat(parts))) : decoderOf(this.#machine))
  }

  *#readFrame<T>(): Generator<number, T> {
    yield LENGTH_BYTES
    const length = this.#take(LENGTH_BYTES).readUInt32BE()
    yield length
    return unpackState(this.#take(length))
  }

  #take(length: number): Buffer {
    if (length > this.#length) throw incomplete()
    const parts = this.#parts
    const taken = Buffer.concat(parts, length)
    let left = length
    while (left > 0 && parts[0].length <= left) left -= parts.shift()!.length
    if (left > 0) parts[0] = parts[0].subarray(left)
    this.#length -= length
    return taken
  }

  #begin(decoder: SnapshotDecoder<unknown>): undefined {
    this.#state = decoder
    for (const part of this.#parts.splice(0)) decoder.write(part)
  }
}

const incomplete = (): Error => new Error('the snapshot is incomplete')

/** Decodes a snapshot without a preamble. */
export const decoderOf = (machine: Machine): SnapshotDecoder<unknown> =>
  machine.decoder?.() ?? wholeDecoder(machine.restore ?? (parts => unpackState(Buffer.concat(parts))))

function wholeDecoder(decode: (parts: readonly Uint8Array[]) => unknown): SnapshotDecoder<unknown> {
  const parts: Uint8Array[] = []
  return { write: part => void parts.push(part), end: () => decode(parts) }
}
