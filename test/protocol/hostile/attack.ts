import type { Attacker } from './attacker.js'

export interface Attack {
  readonly name: string
  /** The groups in which it runs with FULL=1. With SOAK=1 it runs in both. */
  readonly sample?: 'open' | 'closed'
  /** Share of the packets that the genuine members lose meanwhile. */
  readonly lossPercent?: number
  /** The attack begins before the members start. */
  readonly isEarly?: boolean
  /** The attack goes on until the members have sent more than a window. */
  readonly fillsWindows?: boolean
  run(attacker: Attacker, endMs: number): Promise<void>
}

export const RANKS = [0, 1, 2] as const

/** An incarnation that no member has. */
export function invented(number: number): Uint8Array {
  const bytes = Buffer.alloc(8, 0xee)
  bytes.writeUInt32BE(number, 4)
  return bytes
}
