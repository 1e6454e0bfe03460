import { Recent } from '../../../base/recent.js'
import { keyOf } from '../../../wire/endpoints.js'
import type { ByzantineStatus, SignedStatus } from '../messages.js'
import { SILENCE_MS, statusText } from '../peers.js'
import { MEMBERS_MAX, type Roster } from '../roster.js'

const APPLICANTS_MAX = 2 * MEMBERS_MAX

interface Application {
  readonly signed: SignedStatus
  readonly roster: string
  readonly atMs: number
}

/**
 * The processes that run with another list of members. Their keys are unknown until somebody proposes that list, so
 * their statuses are verified only then.
 */
export class Applicants {
  /** By endpoint, oldest first. */
  readonly #latest = new Recent<string, Application>(APPLICANTS_MAX)

  hear(signed: SignedStatus, status: ByzantineStatus, nowMs: number): void {
    const key = keyOf(status)
    if (status.hasLeft) this.#latest.delete(key)
    else this.#latest.set(key, { signed, roster: status.roster, atMs: nowMs })
  }

  /** Whether a process runs with that roster, and with the key that it has for that name. */
  has({ digest, signatures }: Roster, name: string, nowMs: number): boolean {
    return [...this.#latest.values()].some(
      ({ signed, roster, atMs }) =>
        roster === digest &&
        signed.name === name &&
        nowMs - atMs < SILENCE_MS &&
        signatures.verify(name, statusText(signed.status), signed.signature),
    )
  }
}
