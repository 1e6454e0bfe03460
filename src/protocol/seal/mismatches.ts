import type { ClockPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { textOf } from '../../wire/endpoints.js'
import { UPGRADE_ADVICE } from '../../wire/release.js'

/** Another environment can have a group of the same name, and a cloud gives it the addresses of deleted hosts. */
const ifRelated = (remedy: string): string =>
  `If it belongs to this deployment, ${remedy}. If it belongs to another one, keep the secrets as they are: ` +
  'the two share a network, or `peers` lists an address that has been reused'

const SECRET = {
  missing: `uses a secret, and this process has none. ${ifRelated('pass the option `secret`, or for a command --secret-file')}`,
  different: `uses a different secret, so it is ignored. ${ifRelated('give all members the same secret')}`,
  plain: `sends without a secret. ${ifRelated('give it the secret, or pass `plaintext` here until all members have it')}`,
  refused:
    "refuses this process's packets. It has a different secret, or no longer accepts plaintext. " +
    ifRelated('give all members the same secret'),
}
const BYZANTINE = {
  byzantine:
    'uses the Byzantine mode, and this process does not. Pass `byzantine`, or for a command --key and --members',
  ordinary:
    'does not use the Byzantine mode, so it is ignored. Give it `byzantine`, or for a command --key and --members',
  key:
    'signs with a key that byzantine.members does not list under its name, so it is ignored. ' +
    'Compare the lists of members',
  roster:
    'has a different byzantine.members or other shared options, so it is ignored. Use the same options at all members',
  release: `runs a release of tutti that is too old, so it is ignored. ${UPGRADE_ADVICE}`,
}
const RELEASES = {
  'too old': `runs a release that is too old to share a group with this member. ${UPGRADE_ADVICE}`,
  'too new': 'runs a release that is too new to share a group with this member. Upgrade by one release at a time',
}
const TEXTS = { ...SECRET, ...BYZANTINE, ...RELEASES }
const REPEAT_MS = 60_000
const RECENT_MS = 5_000

export type Mismatch = keyof typeof TEXTS

function codeOf(mismatch: Mismatch): string {
  if (mismatch in SECRET) return 'TUTTI_SECRET_MISMATCH'
  return mismatch in BYZANTINE ? 'TUTTI_BYZANTINE_MISMATCH' : 'ERR_TUTTI_VERSION'
}

/**
 * Warns of processes with this group's name but not its secret, mode, keys or release. Anyone can cause that, so each
 * cause is reported once a minute.
 */
export class Mismatches {
  readonly #clock: Pick<ClockPort, 'now'>
  readonly #warn: (code: string, text: string) => void
  readonly #quietUntilMs = new Map<string, number>()
  #secretsDifferedAtMs = Number.NEGATIVE_INFINITY

  constructor(clock: Pick<ClockPort, 'now'>, warn: (code: string, text: string) => void) {
    this.#clock = clock
    this.#warn = warn
  }

  /** Whether a process with another secret, or with none, has been heard recently. */
  get secretsDiffer(): boolean {
    return this.#clock.now() - this.#secretsDifferedAtMs < RECENT_MS
  }

  /** @param name  the listed member that the process claims to be */
  report(mismatch: Mismatch, from: Endpoint, name?: string): void {
    const nowMs = this.#clock.now()
    if (mismatch in SECRET) this.#secretsDifferedAtMs = nowMs
    const claim = name === undefined ? '' : `, which claims to be ${name},`
    const cause = mismatch + claim
    if (nowMs < (this.#quietUntilMs.get(cause) ?? nowMs)) return
    this.#quietUntilMs.set(cause, nowMs + REPEAT_MS)
    this.#warn(codeOf(mismatch), `the process at ${textOf(from)}${claim} ${TEXTS[mismatch]}`)
  }
}
