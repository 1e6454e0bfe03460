import { type Group, type MemoryPort, openGroup } from 'tutti'

/** A heap whose content the test sets. Amounts are shares of its limit. */
export class ScriptedMemory implements MemoryPort {
  live = 0.1
  garbage = 0
  collected: ((isMajor: boolean) => void) | undefined

  /** `openGroup` with this memory. */
  readonly open: typeof openGroup = (name, options, ports) => openGroup(name, options, { ...ports, memory: this })

  /** Sets the live memory, which a major collection then finds. */
  reach(live: number): void {
    this.live = live
    this.collected?.(true)
  }

  usedShare(): number {
    return this.live + this.garbage
  }

  watch(collected: (isMajor: boolean) => void): () => void {
    this.collected = collected
    return () => {
      this.collected = undefined
    }
  }
}

/** A heap of a known size. `live` and `garbage` are the application's, and the member's states come on top. */
export class SizedMemory extends ScriptedMemory {
  readonly heapBytesMax = 1_000_000
  #group: Group | undefined

  override readonly open: typeof openGroup = async (name, options, ports) =>
    (this.#group = await openGroup(name, options, { ...ports, memory: this }))

  read() {
    const sizes = [...(this.#group?.internals.memory.states.sizes.values() ?? [])]
    const heapBytes = sizes.reduce((sum, size) => sum + size.heapBytes, this.usedShare() * this.heapBytesMax)
    return { heapBytes, heapBytesMax: this.heapBytesMax, bufferBytes: 0, hostBytesMax: 3 * this.heapBytesMax }
  }
}
