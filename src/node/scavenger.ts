/*
 * V8 counts the bytes of Buffers towards the limit of its old generation, which may be only 8 MB away. Yet it scavenges
 * for their sake only at 32 MB. A program that receives many messages and allocates little else would thus have a full
 * collection for every few dozen megabytes, which costs as much as receiving them. A scavenge frees the same Buffers in
 * a fraction of that time.
 */
const BYTES_BETWEEN_SCAVENGES = 8 << 20

type Collect = (options: { readonly type: 'minor' }) => void

let collect: Collect | undefined
let allocatedBytes = 0

/** Call this before allocating memory that is usually garbage soon. */
export function scavengeFor(bytes: number): void {
  allocatedBytes += bytes
  if (allocatedBytes < BYTES_BETWEEN_SCAVENGES) return
  allocatedBytes = 0
  collect ??= (globalThis.gc as Collect | undefined) ?? exposeCollector()
  collect({ type: 'minor' })
}

/** Node.js has no API for a scavenge. Only contexts that are created while this flag is set get V8's function. */
function exposeCollector(): Collect {
  if (process.versions.bun !== undefined) return () => {}
  const { setFlagsFromString } = process.getBuiltinModule('node:v8')
  setFlagsFromString('--expose-gc')
  const exposed: Collect | undefined = process.getBuiltinModule('node:vm').runInNewContext('globalThis.gc')
  setFlagsFromString('--no-expose-gc')
  return exposed ?? (() => {})
}
