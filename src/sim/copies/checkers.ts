import { messageOf } from '../../base/errors.js'
import { CHUNK_BYTES_MAX, splitPart } from '../../services/chunks.js'
import { packGraph } from '../../services/msgpack/graph-writer.js'
import { atOnce } from '../../services/msgpack/slices.js'
import { CustomMachine } from '../../services/replica/custom-machine.js'
import type { Inspection, Replica } from '../../services/replica/replica.js'
import { ContentDecoder, snapshotOf } from '../../services/replica/snapshots/snapshot.js'
import type { Violation } from '../checkers/index.js'
import { differenceOf } from './difference.js'

/** A state that a running process has opened. */
export interface OpenedCopy {
  readonly process: string
  readonly group: string
  readonly replica: Replica<unknown, unknown>
}

interface CheckedCopy {
  readonly process: string
  readonly state: unknown
  /** The result of the application's `snapshot`, which also shows private fields. */
  bytes?: Buffer
}

/** Compares the copies of each custom state that have applied the same changes, and each with its restored snapshot. */
export function checkCopies(opened: readonly OpenedCopy[]): Violation[] {
  const violations: Violation[] = []
  const firstAt = new Map<string, CheckedCopy>()
  for (const { process, group, replica } of opened) {
    const { name, state, inspection } = replica
    if (!(inspection?.machine instanceof CustomMachine)) continue
    const copy: CheckedCopy = { process, state }
    const fault = snapshotFault(copy, inspection.machine, inspection)
    if (fault !== undefined)
      violations.push({
        checker: 'faithful-snapshot',
        process,
        what: `cannot restore ${name} from a snapshot: ${fault}`,
      })
    const key = JSON.stringify([group, name, inspection.place])
    const first = firstAt.getOrInsertComputed(key, () => copy)
    const haveOtherBytes = copy.bytes !== undefined && first.bytes?.equals(copy.bytes) === false
    const difference = differenceOf(state, first.state) ?? (haveOtherBytes ? 'their snapshots differ' : undefined)
    if (difference === undefined) continue
    const what = `has another copy of ${name} than ${first.process} after the same changes: ${difference}`
    violations.push({ checker: 'deterministic-apply', process, what })
  }
  return violations
}

function snapshotFault(copy: CheckedCopy, machine: CustomMachine, { dialect }: Inspection): string | undefined {
  const { tree, partBytesMax } = dialect ?? { partBytesMax: CHUNK_BYTES_MAX }
  const { state } = copy
  try {
    if (machine.isPacked) {
      const { loss, beyondTree } = atOnce(packGraph(state, { isThorough: true, ...machine.graphOptions }))
      const fault = loss ?? (tree && beyondTree)
      if (fault !== undefined) return fault
    }
    const { chunks } = atOnce(snapshotOf(machine, { state }, { tree, partBytesMax }))
    const parts = Array.from(chunks, part => Buffer.from(part))
    if (machine.snapshot !== undefined) copy.bytes = Buffer.concat(parts)
    const decoder = new ContentDecoder(machine)
    for (const part of parts) for (const chunk of splitPart(part, partBytesMax ?? part.length)) decoder.write(chunk)
    return differenceOf(decoder.end().state, state)
  } catch (error) {
    return messageOf(error)
  }
}
