import { totalmem } from 'node:os'
import { constants, type PerformanceEntry, PerformanceObserver } from 'node:perf_hooks'
import { resourceLimits } from 'node:worker_threads'
import type { MemoryPort, MemoryReading } from '../../base/ports.js'
import { provokeCollection } from './collect.js'
import { oldGenerationBytesMax } from './heap-limit.js'

const isMajor = (entry: PerformanceEntry & { readonly detail?: { readonly kind: number } }): boolean =>
  entry.detail?.kind === constants.NODE_PERFORMANCE_GC_MAJOR

/** The memory of this thread. Buffers lie outside the heap, so only the container or the host limits them. */
export class NodeMemory implements MemoryPort {
  /** An import would add up to 10 ms to that of the package. */
  readonly #v8 = process.getBuiltinModule('node:v8')
  readonly #hostBytes = Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
  readonly #oldBytesMax = oldGenerationBytesMax({
    heapBytes: this.#v8.getHeapStatistics().heap_size_limit,
    hostBytes: this.#hostBytes,
    flags: [process.env.NODE_OPTIONS, ...process.execArgv].join(' '),
    workerMiB: resourceLimits.maxOldGenerationSizeMb,
  })

  usedShare(): number {
    const { heapBytes, heapBytesMax, bufferBytes, hostBytesMax } = this.read()
    return Math.max(heapBytes / heapBytesMax, (heapBytes + bufferBytes) / hostBytesMax)
  }

  read(): MemoryReading {
    const { used_heap_size: heapBytes, external_memory: bufferBytes } = this.#v8.getHeapStatistics()
    const young = this.#v8.getHeapSpaceStatistics().find(space => space.space_name === 'new_space')
    const oldBytes = heapBytes - (young?.space_used_size ?? 0)
    return { heapBytes: oldBytes, heapBytesMax: this.#oldBytesMax, bufferBytes, hostBytesMax: this.#hostBytes }
  }

  async collect(): Promise<void> {
    provokeCollection()
  }

  watch(collected: (isMajor: boolean) => void): () => void {
    const observer = new PerformanceObserver(list => collected(list.getEntries().some(isMajor)))
    observer.observe({ type: 'gc' })
    return () => observer.disconnect()
  }
}
