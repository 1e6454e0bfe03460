import { type MemoryPort, openGroup } from 'tutti'

/** A heap whose content the test sets. Amounts are shares of its limit. */
export class ScriptedMemory implements MemoryPort {
  live = 0.1
  garbage = 0
  requests = 0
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

  async collect(): Promise<void> {
    this.requests++
    this.garbage = 0
  }
}
