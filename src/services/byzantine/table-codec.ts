// The table of replicated states as a checkpoint has it. At level 0 it is one packed value.
// From level 1 on it can be encoded in steps, and needs no copy of the bases:
//
//   LAYOUT · the table with a count in place of each list of changes · each change · the bytes of each base
//
// All but the bases are packed values.
import type { SnapshotId, StoredSnapshot } from '../../protocol/byzantine/storage/snapshot-store.js'
import { packState, STATE, unpackState } from '../msgpack/index.js'
import { ValueReader } from '../msgpack/reader.js'
import { SLICE_BYTES } from '../msgpack/slices.js'
import { Writer } from '../msgpack/writer.js'
import type { Steps } from './scheduler.js'
import { ITEM_COST } from './snapshot-codec.js'
import { baseIdOf, type StoredChange, type TableContent, type TableState } from './state-table.js'

/** As a packed value, it is this one byte. */
const LAYOUT = 1

/** A base that is part of the table has no digest. */
type Outline = Omit<TableState, 'base' | 'changes'> & {
  readonly base: { readonly length: number; readonly digest?: string } | null
  readonly changes: number
}

/** The table at one moment. */
export interface TableImage {
  /** The bases of which the table has only the digests. */
  readonly needs: readonly SnapshotId[]
  /** @param snapshots  in the order of `needs` */
  encode(snapshots: readonly StoredSnapshot[]): Steps<Uint8Array[]>
}

export function imageOf(content: TableContent): TableImage {
  const [states, ...rest] = content
  if (content[3] === undefined) return { needs: [], encode: encoderOf(packState(content), [], []) }
  const outlines = new Map<string, Outline>()
  for (const [name, state] of states) {
    const base = state.base instanceof Uint8Array ? { length: state.base.length } : state.base
    outlines.set(name, { ...state, base, changes: state.changes.length })
  }
  const head = Buffer.concat([packState(LAYOUT), packState([outlines, ...rest])])
  const changes = Array.from(states.values(), state => state.changes.slice())
  const bases = Array.from(states.values(), ({ base }) => base)
  return {
    needs: [...states].flatMap(([name, state]) => baseIdOf(name, state) ?? []),
    encode: encoderOf(head, changes, bases),
  }
}

function encoderOf(head: Uint8Array, changes: StoredChange[][], bases: TableState['base'][]): TableImage['encode'] {
  return function* (snapshots) {
    const chunks = [head]
    const writer = new Writer()
    for (const list of changes) {
      for (const change of list) {
        writer.write(change, STATE)
        if (writer.length >= SLICE_BYTES) {
          chunks.push(writer.bytes())
          writer.reset()
        }
        yield change[2].length + ITEM_COST
      }
    }
    chunks.push(writer.bytes())
    let next = 0
    for (const base of bases)
      if (base !== null) chunks.push(base instanceof Uint8Array ? base : snapshots[next++].bytes)
    return chunks
  }
}

/** The bases are views of `encoded`. */
export function decodeTable(encoded: Uint8Array): { content: TableContent; snapshots: StoredSnapshot[] } {
  if (encoded[0] !== LAYOUT) return { content: unpackState(encoded), snapshots: [] }
  const reader = new ValueReader(encoded, 'exact')
  reader.read()
  const [outlines, ...rest] = reader.read() as [
    Map<string, Outline>,
    number[],
    number,
    number[],
    TableContent[4]?,
    number?,
  ]
  const changes = Array.from(outlines.values(), ({ changes: length }) =>
    Array.from({ length }, () => reader.read() as StoredChange),
  )
  const states = new Map<string, TableState>()
  const snapshots: StoredSnapshot[] = []
  let at = reader.offset
  for (const [name, outline] of outlines) {
    const { digest, length = 0 } = outline.base ?? {}
    const bytes = new Uint8Array(encoded.buffer, encoded.byteOffset + at, length)
    at += length
    const base = outline.base && (digest === undefined ? bytes : { digest, length })
    if (digest !== undefined) snapshots.push({ name, version: outline.baseVersion, digest, length, bytes })
    states.set(name, { ...outline, base, changes: changes[states.size] })
  }
  return { content: [states, ...rest], snapshots }
}
