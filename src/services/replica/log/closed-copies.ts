import type { ReplicaSnapshot } from '../../../log/checkpoint-state.js'
import type { Machine } from '../../machines/contract.js'
import type { EncodedChange, IndexedState, LoggedEvent } from '../machine.js'
import { ITEM_BYTES, keptEvent } from './state-stash.js'

/** For all copies together, because they do not count against the quota. */
const BYTES_MAX = 2 << 20
/** What even an empty copy takes. */
const COPY_BYTES = 2_048

export interface ClosedCopy extends IndexedState {
  readonly machine: Machine
}

interface KeptCopy extends ClosedCopy {
  /** All changes that were delivered since the copy was closed. Undefined if some are missing. */
  events: LoggedEvent[] | undefined
  readonly dataBytes: number
  eventBytes: number
  /** No checkpoint needs the copy. */
  isSpare: boolean
}

const bytesOf = ({ dataBytes, eventBytes }: KeptCopy): number => dataBytes + eventBytes

export const snapshotOfClosed = (name: string, { index, machine, state }: ClosedCopy): ReplicaSnapshot => ({
  name,
  index,
  chunks: machine.snapshot!(state),
})

/**
 * The smallest of the counted states that this member has closed. To compute one from the log would mean reading the
 * other states too. It would also take as much memory as the state ever had, which other states may have taken since.
 */
export class ClosedCopies {
  bytes = 0
  /** From the oldest to the newest. */
  readonly #byName = new Map<string, KeptCopy>()

  get byName(): ReadonlyMap<string, Readonly<KeptCopy>> {
    return this.#byName
  }

  /** @param isUpToDate  the copy has every change that was delivered so far */
  keep(name: string, copy: ClosedCopy, isUpToDate: boolean): void {
    const dataBytes = COPY_BYTES + copy.machine.sizeOf!(copy.state).bytes
    this.delete(name)
    if (dataBytes > BYTES_MAX) return
    this.#byName.set(name, { ...copy, events: isUpToDate ? [] : undefined, dataBytes, eventBytes: 0, isSpare: false })
    this.#grow(dataBytes)
  }

  onChange(name: string, change: EncodedChange): void {
    const kept = this.#byName.get(name)
    if (kept?.events === undefined) return
    const bytes = ITEM_BYTES + change.bytes.length
    kept.events.push(keptEvent({ kind: 'change', name, index: change.origin.index, change }))
    kept.eventBytes += bytes
    this.#grow(bytes)
  }

  /** The copies that are kept so far give way to later ones. */
  release(): void {
    for (const kept of this.#byName.values()) kept.isSpare = true
  }

  delete(name: string): void {
    const kept = this.#byName.get(name)
    this.#byName.delete(name)
    if (kept !== undefined) this.bytes -= bytesOf(kept)
  }

  clear(): void {
    this.#byName.clear()
    this.bytes = 0
  }

  #grow(bytes: number): void {
    this.bytes += bytes
    while (this.bytes > BYTES_MAX) this.#evict()
  }

  /** Takes the oldest spare copy, or else the largest one. A copy loses its changes before its data. */
  #evict(): void {
    const [name, kept] =
      this.#byName.entries().find(([, { isSpare }]) => isSpare) ??
      this.#byName.entries().reduce((a, b) => (bytesOf(b[1]) > bytesOf(a[1]) ? b : a))
    if (kept.eventBytes === 0) return this.delete(name)
    this.bytes -= kept.eventBytes
    kept.events = undefined
    kept.eventBytes = 0
  }
}
