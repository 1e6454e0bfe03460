// A snapshot is what the machine's `snapshot` returns, or else the packed state. That of a custom state with results or
// with an object graph is *extended* by a preamble, which earlier releases cannot read:
//
//   MAGIC · is a graph u8 · forgotten results u48 · length of the records u48 · records (result-table.ts) · state
import type { TurnBudget } from '../../runtime/turn-budget.js'
import { unpackGraph } from '../msgpack/graph-reader.js'
import { packState, unpackState } from '../msgpack/index.js'
import { CustomMachine } from './custom-machine.js'
import { type StateContent, stepsOf } from './machine.js'
import type { Machine, SnapshotDecoder } from './options.js'
import { ResultTable } from './result-table.js'

/** Neither MessagePack nor UTF-8 begins like this. */
const MAGIC = Buffer.from('\xc1tutti state\xc1\x05', 'latin1')
const FORGOTTEN_AT = MAGIC.length + 1
const LENGTH_AT = FORGOTTEN_AT + 6
const HEAD_BYTES = LENGTH_AT + 6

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
  const records = results?.records ?? []
  const length = records.reduce((sum, block) => sum + block.length, 0)
  const head = Buffer.concat([MAGIC, Uint8Array.of(Number(isGraph))], HEAD_BYTES)
  head.writeUIntBE(results?.forgotten ?? 0, FORGOTTEN_AT, 6)
  head.writeUIntBE(length, LENGTH_AT, 6)
  return { chunks: joined([new Uint8Array(head), ...records], parts), isExtended: true }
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
  return first.done ? [] : joined([first.value], parts)
}

function* joined(first: Iterable<Uint8Array>, second: Iterable<Uint8Array>): Generator<Uint8Array> {
  yield* first
  yield* second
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
    yield HEAD_BYTES
    const head = this.#take(HEAD_BYTES)
    const isGraph = head[MAGIC.length] === 1
    let partial: Uint8Array = new Uint8Array(0)
    for (let left = head.readUIntBE(LENGTH_AT, 6); left > 0; ) {
      // A large record is not copied again with each part.
      yield Math.min(left, partial.length + 1)
      const piece = this.#take(Math.min(left, this.#length))
      left -= piece.length
      this.#results ??= new ResultTable(head.readUIntBE(FORGOTTEN_AT, 6))
      partial = this.#results.addRecords(Buffer.concat([partial, piece]))
    }
    if (partial.length > 0) throw incomplete()
    return this.#begin(isGraph ? wholeDecoder(parts => unpackGraph(Buffer.concat(parts))) : decoderOf(this.#machine))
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
