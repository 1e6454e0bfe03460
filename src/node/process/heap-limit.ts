const MIB = 2 ** 20
/** Without a flag, the young generation counts as this share of the heap, up to the largest that V8 chooses. */
const YOUNG_SHARE = 0.1
const YOUNG_BYTES_MAX = 192 * MIB

export interface HeapSettings {
  /** V8's `heap_size_limit`. */
  readonly heapBytes: number
  /** The memory of the container, or of the host. */
  readonly hostBytes: number
  /** NODE_OPTIONS, followed by the options on the command line. */
  readonly flags: string
  /** A worker's `maxOldGenerationSizeMb`. */
  readonly workerMiB?: number | undefined
}

/**
 * The size of the old generation at which the process dies. V8 reports only its sum with the young generation, which
 * can be the larger part of a small heap.
 */
export function oldGenerationBytesMax({ heapBytes, hostBytes, flags, workerMiB = 0 }: HeapSettings): number {
  const flag = (name: string): number =>
    Number([...flags.replaceAll('_', '-').matchAll(new RegExp(`--${name}[= ]"?([\\d.]+)`, 'g'))].at(-1)?.[1] ?? 0)
  const statedBytes =
    (flag('max-old-space-size-percentage') / 100) * hostBytes || (flag('max-old-space-size') || workerMiB) * MIB
  if (statedBytes > 0 && statedBytes < heapBytes) return statedBytes
  const youngBytes = 3 * flag('max-semi-space-size') * MIB
  if (youngBytes > 0 && youngBytes < heapBytes) return heapBytes - youngBytes
  return heapBytes - Math.min(YOUNG_BYTES_MAX, YOUNG_SHARE * heapBytes)
}
