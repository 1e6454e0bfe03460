import type { Placed, PublishCall } from './history.js'

/** What the retention is measured by. */
interface Measured {
  readonly nowMs: number
  readonly model: { readonly bytes: number; readonly log: readonly Placed[] }
  readonly publications: readonly Pick<PublishCall, 'atMs' | 'loggedBytes'>[]
}

export interface RetentionOptions {
  readonly keepMs?: number
  readonly keepBytes?: number
}

/** Files expire as a whole. A simulated one has at most this much before a message and in its index. */
const FILE_BYTES = 8_192

/**
 * Says which messages the servers must have, without asking them. It counts the records of all logs against the limit
 * of one, which leaves room for the framing.
 */
export class RetentionModel {
  readonly #limits: RetentionOptions
  readonly #run: Measured
  /** The servers may have given up what was published until then. */
  #excusedMs = -Infinity

  constructor(limits: RetentionOptions, run: Measured) {
    this.#limits = limits
    this.#run = run
  }

  /** The servers must have every message after this index. */
  get expiredUpTo(): number {
    const { keepMs = Infinity, keepBytes = Infinity } = this.#limits
    const { nowMs, model, publications } = this.#run
    const isKept = ({ atMs, loggedBytes }: Measured['publications'][number]): boolean =>
      atMs > Math.max(this.#excusedMs, nowMs - keepMs) && model.bytes - loggedBytes + FILE_BYTES <= keepBytes
    if (isKept({ atMs: 0, loggedBytes: 0 })) return 0
    return (model.log.find(({ number }) => isKept(publications[number]))?.index ?? Infinity) - 1
  }

  /** Runs a fault that may cost the messages up to its end. */
  async excuse(inflict: () => Promise<void>): Promise<void> {
    this.#excusedMs = Infinity
    await inflict()
    this.#excusedMs = this.#run.nowMs
  }
}
