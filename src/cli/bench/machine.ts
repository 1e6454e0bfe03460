import { cpus } from 'node:os'
import type { BenchOutput } from 'tutti/bench'

export function machine(): BenchOutput['machine'] & { readonly platform: string } {
  const [cpu] = cpus()
  return { cpu: cpu?.model, cpus: cpus().length, node: process.version, platform: process.platform }
}
