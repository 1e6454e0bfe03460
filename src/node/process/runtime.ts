/** Bun and Deno provide Node's modules, but their `dgram` and their support for addons differ from Node's. */
export const RUNTIME: 'node' | 'bun' | 'deno' =
  process.versions.bun !== undefined ? 'bun' : process.versions.deno !== undefined ? 'deno' : 'node'
