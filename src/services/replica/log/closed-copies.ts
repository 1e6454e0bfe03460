import type { Machine } from '../../machines/contract.js'
import type { IndexedState } from '../machine.js'

/** For all copies together, because they do not count against the quota. */
const BYTES_MAX = 2 << 20
/** What even an empty copy takes. */
const COPY_BYTES = 2_048

export interface ClosedCopy extends IndexedState {
  readonly machine: Machine
}

const bytesOf = ({ machine, state }: ClosedCopy): number => COPY_BYTES + machine.sizeOf!(state).bytes

/**
 * By name: the smallest of the counted states that were closed since the last checkpoint. To compute one from the log
 * would take as much memory as it ever had, which other states may have taken since.
 */
export class ClosedCopies extends Map<string, ClosedCopy> {
  get bytes(): number {
    let bytes = 0
    for (const copy of this.values()) bytes += bytesOf(copy)
    return bytes
  }

  keep(name: string, copy: ClosedCopy): void {
    this.set(name, copy)
    // One is enough: the largest copy takes at least as much as the new one.
    if (this.bytes > BYTES_MAX) this.delete([...this].reduce((a, b) => (bytesOf(b[1]) > bytesOf(a[1]) ? b : a))[0])
  }
}
