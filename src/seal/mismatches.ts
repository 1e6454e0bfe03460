import type { ClockPort } from '../ports.js'
import type { Endpoint } from '../types.js'

const TEXTS = {
  missing: 'uses a secret, and this process has none: pass it as `secret`, --secret-file or TUTTI_SECRET',
  different: 'uses a different secret, so it is ignored: give all members the same one',
  plain: 'sends without a secret, so it is ignored: give it the secret, or use `plaintext` to close a running group',
  refused: "refuses this process's packets: it has a different secret, or no longer accepts plaintext",
}
const REPEAT_MS = 60_000

export type Mismatch = keyof typeof TEXTS

/** Warns of processes with this group's name but not its secret. Anyone can cause that, so each cause is reported once a minute. */
export class Mismatches {
  readonly #clock: Pick<ClockPort, 'now'>
  readonly #warn: (code: string, text: string) => void
  readonly #quietUntilMs = new Map<Mismatch, number>()

  constructor(clock: Pick<ClockPort, 'now'>, warn: (code: string, text: string) => void) {
    this.#clock = clock
    this.#warn = warn
  }

  report(mismatch: Mismatch, { address, port }: Endpoint): void {
    const nowMs = this.#clock.now()
    if (nowMs < (this.#quietUntilMs.get(mismatch) ?? nowMs)) return
    this.#quietUntilMs.set(mismatch, nowMs + REPEAT_MS)
    this.#warn('TUTTI_SECRET_MISMATCH', `the process at ${address}:${port} ${TEXTS[mismatch]}`)
  }
}
