/**
 * V8 begins a major collection when enough new buffers have been allocated. The pages of an untouched buffer take no
 * memory. Deno needs a larger one than Node.js.
 */
const NODE_BYTES = 128 * 2 ** 20
const DENO_BYTES = 512 * 2 ** 20

interface Runtimes {
  readonly Bun?: { gc(isSynchronous: boolean): void }
  readonly Deno?: unknown
}

/** Brings on a major collection without a flag. It frees its buffer at once, or the next reading would count it. */
export function provokeCollection(): void {
  const { Bun, Deno } = globalThis as Runtimes
  if (Bun !== undefined) Bun.gc(true)
  else new ArrayBuffer(Deno === undefined ? NODE_BYTES : DENO_BYTES).transfer(0)
}
