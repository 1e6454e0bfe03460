import { MessageChannel } from 'node:worker_threads'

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
  else if (Deno !== undefined)
    (new ArrayBuffer(DENO_BYTES) as ArrayBuffer & { transfer(length: number): void }).transfer(0)
  else {
    // Node.js 20 lacks `transfer`, but a closed port frees what it is given.
    const { port1 } = new MessageChannel()
    port1.close()
    port1.postMessage(null, [new ArrayBuffer(NODE_BYTES)])
  }
}
