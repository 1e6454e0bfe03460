import type { Endpoint } from '../../base/types.js'
import { isRefusalOf, knockOf } from '../../wire/other-hosts.js'
import { loopbackInterface } from '../addresses/interfaces.js'
import { OwnAddresses } from '../addresses/own-addresses.js'
import { Knocker } from './knocker.js'
import type { SplitAlarm } from './split-alarm.js'

const TO_SPAN = 'If they belong to this deployment, give all members the same secret, or `secret: false` (--no-secret)'
const ON_LOOPBACK = 'runs on this host without a secret, and so on loopback'
const TO_REACH =
  "To reach it, pass `interface: '127.0.0.1'` (--interface 127.0.0.1). To span hosts, stop all its members first"

export interface RefusalListenerOptions {
  readonly group: string
  /** The process asks on loopback too, so the refusals of its own host do not concern it. */
  readonly usesLoopback?: boolean
  readonly warn: (problem: string) => void
}

/** Tells a process that may span hosts that members without a secret ignore it. */
export class RefusalListener {
  readonly #options: RefusalListenerOptions
  /** Anybody can send a refusal, so only the first one is reported. */
  #hasWarned = false
  #own: OwnAddresses | undefined
  #knocker: Knocker | undefined

  constructor(options: RefusalListenerOptions) {
    this.#options = options
  }

  /**
   * Asks whether the group runs on loopback, where a joiner on the LAN would not find it. Only the answer to this
   * question raises the alarm. A refusal on the LAN may come from a later process, which is about to be rejected.
   * @param group  the group's address and port on loopback
   */
  knockOnLoopback(group: Endpoint, alarm: SplitAlarm): void {
    const at = loopbackInterface()
    if (at === undefined) return
    const name = this.#options.group
    const onAnswer = (datagram: Uint8Array): void => {
      if (isRefusalOf(name, datagram)) alarm.raise(`the group ${name} ${ON_LOOPBACK}. ${TO_REACH}`)
    }
    this.#knocker = new Knocker({ at, group, knock: knockOf(name), ttl: 1, onAnswer })
  }

  stopKnocking(): void {
    this.#knocker?.close()
    this.#knocker = undefined
  }

  readonly onRefusal = (datagram: Uint8Array, { address }: Endpoint): void => {
    const { group, usesLoopback, warn } = this.#options
    if (this.#hasWarned || !isRefusalOf(group, datagram)) return
    this.#own ??= new OwnAddresses()
    const isHere = this.#own.has(address) || this.#own.hasLost(address)
    if (isHere && (usesLoopback || this.#knocker !== undefined)) return
    this.#hasWarned = true
    warn(
      isHere
        ? `the group ${group} also ${ON_LOOPBACK}. Its members ignore this process. ${TO_REACH}`
        : `the members on ${address} have no secret, so they stay on their host and ignore this process. ${TO_SPAN}`,
    )
  }
}
