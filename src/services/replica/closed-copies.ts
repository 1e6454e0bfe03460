import type { IndexedState } from './machine.js'
import type { Machine } from './options.js'

export interface ClosedCopy extends IndexedState {
  readonly machine: Machine
}

/**
 * By name: the counted states that were closed since the last checkpoint. To compute one from the log would take as
 * much memory as it ever had, which other states may have taken since.
 */
export class ClosedCopies extends Map<string, ClosedCopy> {
  get bytes(): number {
    let bytes = 0
    for (const { machine, state } of this.values()) bytes += machine.sizeOf!(state).bytes
    return bytes
  }
}
