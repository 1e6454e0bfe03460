/** Bun and Deno provide Node's modules, but their `dgram` and their support for addons differ from Node's. */
export const RUNTIME: 'node' | 'bun' | 'deno' =
  process.versions.bun !== undefined ? 'bun' : process.versions.deno !== undefined ? 'deno' : 'node'

/**
 * Wraps a `message` listener of dgram, so that a broken invariant stops the process. Deno discards what the listener
 * throws, and Bun reports it as an error of the socket.
 */
export function rethrowing<Args extends unknown[]>(listener: (...args: Args) => void): (...args: Args) => void {
  if (RUNTIME === 'node') return listener
  return (...args) => {
    try {
      listener(...args)
    } catch (error) {
      queueMicrotask(() => {
        throw error
      })
    }
  }
}
