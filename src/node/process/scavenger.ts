import { RUNTIME } from './runtime.js'

/*
 * Only a minor collection frees the copies of messages cheaply, and a program that allocates little else has too few.
 * V8 then frees them by major collections, whose cost grows with the application's heap. So this file requests a minor
 * collection when copies pile up: docs/internals/design-notes.md, "Minor collections on request".
 */

const MIB = 2 ** 20
/** The copies that may pile up. More of them no longer fit into the processor's cache. */
export const PILE_BYTES = 8 * MIB
/** Bounds on the copies that are ignored after a collection in vain. The pause doubles until one succeeds. */
const PAUSE_BYTES_MIN = 128 * MIB
const PAUSE_BYTES_MAX = 4_096 * MIB

export interface Heap {
  /** The used part of the young generation, which falls in every collection. */
  youngBytes(): number
  /** The memory of all buffers. */
  externalBytes(): number
  scavenge(): void
}

export class Scavenger {
  readonly #heap: Heap
  /** The copies until the next look at the heap. */
  #unseenBytes = MIB
  /** The copies since the last collection. */
  #piledBytes = 0
  #youngBytes = 0
  /** The heap's buffers before the last request. Infinite if V8 has collected by itself since. */
  #externalBytes = Number.POSITIVE_INFINITY
  /** The buffers had grown in spite of the request before the last one. */
  #hasGrown = false
  #pauseBytes = PAUSE_BYTES_MIN

  constructor(heap: Heap) {
    this.#heap = heap
  }

  /** Call this before allocating memory for copies. */
  readonly onAllocate = (bytes: number): void => {
    this.#piledBytes += bytes
    this.#unseenBytes -= bytes
    if (this.#unseenBytes <= 0) this.#review()
  }

  #review(): void {
    const youngBytes = this.#heap.youngBytes()
    this.#unseenBytes = MIB
    if (youngBytes < this.#youngBytes) this.#forget()
    this.#youngBytes = youngBytes
    if (this.#piledBytes < PILE_BYTES) return
    // V8 frees buffers in another thread, so only the next pile shows what a collection has freed. On busy cores, that
    // thread may be later still. The next collection waits for it, so only growth twice in a row proves anything.
    const externalBytes = this.#heap.externalBytes()
    const hasGrown = externalBytes - this.#externalBytes > this.#piledBytes / 2
    if (hasGrown && this.#hasGrown) return this.#pause()
    if (!hasGrown && Number.isFinite(this.#externalBytes))
      this.#pauseBytes = Math.max(this.#pauseBytes / 2, PAUSE_BYTES_MIN)
    this.#hasGrown = hasGrown
    this.#heap.scavenge()
    this.#externalBytes = externalBytes
    this.#piledBytes = this.#youngBytes = 0
  }

  /** The application keeps its messages, so a collection only moves them. */
  #pause(): void {
    this.#forget()
    this.#unseenBytes = this.#pauseBytes
    this.#piledBytes = -this.#pauseBytes
    this.#pauseBytes = Math.min(2 * this.#pauseBytes, PAUSE_BYTES_MAX)
  }

  #forget(): void {
    this.#piledBytes = 0
    this.#externalBytes = Number.POSITIVE_INFINITY
  }
}

type Collect = (options: { readonly type: 'minor' }) => void

/** V8's `gc`. Only a context that is created while the flag is set has it. The flag ends as it was. */
export function borrowCollector(): Collect | undefined {
  const find = (): Collect | undefined => process.getBuiltinModule('node:vm').runInNewContext('globalThis.gc')
  const exposed = find()
  // Setting a frozen flag aborts the process.
  if (exposed || process.execArgv.some(flag => /^--(freeze.flags|expose.gc)/.test(flag))) return exposed
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--expose-gc')
  const collect = find()
  setFlagsFromString('--no-expose-gc')
  return collect
}

function v8Heap(): Heap {
  const v8 = (): typeof import('node:v8') => process.getBuiltinModule('node:v8')
  let collect: Collect | undefined
  return {
    youngBytes: () =>
      v8()
        .getHeapSpaceStatistics()
        .find(space => space.space_name === 'new_space')?.space_used_size ?? 0,
    externalBytes: () => v8().getHeapStatistics().external_memory,
    scavenge() {
      collect ??= borrowCollector() ?? (() => {})
      collect({ type: 'minor' })
    },
  }
}

/** That of this thread. Bun and Deno need none. */
export const scavenger: Scavenger | undefined = RUNTIME === 'node' ? new Scavenger(v8Heap()) : undefined
