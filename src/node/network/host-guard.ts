// Without a secret, a group stays on its host: docs/internals/network.md, "Staying on one host".
import { optionError } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { byzantineTagOf } from '../../protocol/byzantine/transport/group-tag.js'
import { ControlReader } from '../../wire/control-codec.js'
import { groupTagFor } from '../../wire/group-name.js'
import { CONTROL, groupTagOf, HEADER_BYTES, kindOf, OK, validateHeader } from '../../wire/header.js'
import { isRefusal, KNOCK_NONCE, knockOf, refusalOf } from '../../wire/other-hosts.js'
import { isSealed, NOTICE } from '../../wire/sealed.js'
import { familyOf, interfaceAddresses, isDown, isLoopback } from '../addresses/interfaces.js'
import { OwnAddresses } from '../addresses/own-addresses.js'

/** Any host can cause a report, so their number is bounded. */
const REPORTED_HOSTS_MAX = 16

const PASSING =
  'at every member: write `secret: process.env.TUTTI_SECRET`, and start it with TUTTI_SECRET=$(cat secret) ' +
  '(the tutti command takes --secret-file secret)'
const ENCRYPTING = `create a secret with \`npx --no -- tutti key --secret > secret\`, and pass the same one ${PASSING}`
const RUNNING_OPEN = 'anybody on the network read and join the group'
const SPANNING = `To span hosts, ${ENCRYPTING}. To let ${RUNNING_OPEN}, pass \`secret: false\` (--no-secret)`
/** A new secret would overwrite the one that the user has just copied. */
const JOINING_SEALED = `To join that group, pass its secret ${PASSING}`
/** With a secret at this member alone, it would found a second group. */
const JOINING_OPEN =
  `To join that group, pass \`secret: false\` (--no-secret), which lets ${RUNNING_OPEN}. ` +
  `To encrypt it instead, ${ENCRYPTING}`
const STAYING_APART =
  "To stay apart, pass `interface: '127.0.0.1'` (--interface 127.0.0.1) at every member of this host"
const STAYING_APART_WITH_PEERS = 'To stay apart, list only 127.0.0.1 in `peers` (--peers)'

export interface HostGuardOptions {
  readonly group: string
  readonly interface: string | undefined
  readonly hasPeers: boolean
  /** The options name `secret`, but it is undefined. */
  readonly isSecretUnset: boolean
  /** Called once for each host of the group that the running member has found. */
  readonly warn: (problem: string) => void
}

/** Decides with whom a member without a secret may talk, and reports the other hosts of its group. */
export class HostGuard {
  readonly knock: Uint8Array
  readonly refusal: Uint8Array
  readonly #options: HostGuardOptions
  readonly #groupTag: number
  readonly #byzantineTag: number
  /** The application has chosen loopback, although without FFI the socket may still hear other interfaces. */
  readonly #isApart: boolean
  readonly #own = new OwnAddresses()
  readonly #reader = new ControlReader()
  readonly #reported = new Set<string>()
  readonly #rejection = new AbortController()
  #isJoining = true

  constructor(options: HostGuardOptions) {
    const { group, interface: wanted } = options
    this.#options = options
    this.knock = knockOf(group)
    this.refusal = refusalOf(group)
    this.#groupTag = groupTagFor(group) | 0
    this.#byzantineTag = byzantineTagOf(group)
    this.#isApart =
      wanted !== undefined &&
      (isLoopback(wanted) || interfaceAddresses().some(({ name, loopback }) => loopback && name === wanted))
  }

  /** Aborts, with the error for `join`, if the group turns out to have another host while the member is joining. */
  get rejection(): AbortSignal {
    return this.#rejection.signal
  }

  get isJoining(): boolean {
    return this.#isJoining
  }

  /** From now on the member only warns, so that no other host can end it. */
  onJoined(): void {
    this.#isJoining = false
  }

  isHere(address: string): boolean {
    return this.#own.has(address)
  }

  /** Reports the peers that are other hosts. */
  async checkPeers(peers: readonly Endpoint[]): Promise<void> {
    for (const address of new Set(peers.map(({ address }) => address))) {
      if (this.isHere(address) || !this.#mayReport(address)) continue
      // The member waits for a link that is down, and the system does not list the address of such a link.
      if (!(await isDown(address, familyOf(address), []))) this.#report(address, `the peer ${address} is another host`)
    }
  }

  /** Takes a datagram of another host, which the port has dropped. Returns whether its sender gets the refusal. */
  onDropped(datagram: Uint8Array, from: Endpoint): boolean {
    if (this.#isApart || (datagram.length < HEADER_BYTES && !isRefusal(datagram))) return false
    const tag = groupTagOf(datagram, 0)
    if (tag !== this.#groupTag && tag !== this.#byzantineTag) return false
    const { address } = from
    if (this.#own.hasLost(address)) return false
    if (this.#mayReport(address) && !this.#isOfObserver(datagram, from)) {
      const problem = `the group ${this.#options.group} is also used on ${address}`
      if (isSealed(datagram, 0)) this.#report(address, `${problem}, with a secret`, JOINING_SEALED)
      else if (isRefusal(datagram) || Buffer.compare(datagram, this.knock) === 0) this.#report(address, problem)
      else this.#report(address, `${problem}, unencrypted`, JOINING_OPEN)
    }
    // An answer to an answer would never end.
    return !isRefusal(datagram) && !(isSealed(datagram, 0) && kindOf(datagram, 0) === NOTICE)
  }

  /** `tutti top` on another host is no sign that the group runs there. */
  #isOfObserver(datagram: Uint8Array, from: Endpoint): boolean {
    if (validateHeader(datagram, 0, datagram.length, this.#groupTag) !== OK || kindOf(datagram, 0) !== CONTROL)
      return false
    const body = this.#reader.read(datagram, 0, from)
    if (body?.survey) return body.survey.nonce !== KNOCK_NONCE
    return !body || Boolean(body.instruct ?? body.approve)
  }

  #mayReport(address: string): boolean {
    return this.#reported.size < REPORTED_HOSTS_MAX && !this.#reported.has(address)
  }

  #report(address: string, problem: string, remedy = SPANNING): void {
    if (!this.#mayReport(address) || !this.#own.isForeign(address)) return
    this.#reported.add(address)
    const apart = this.#options.hasPeers ? STAYING_APART_WITH_PEERS : STAYING_APART
    const unset = this.#options.isSecretUnset ? ' The option `secret` is undefined: is its variable unset?' : ''
    const text = `${problem}.${unset} Without a secret, a group stays on one host. ${remedy}. ${apart}`
    if (this.#isJoining) this.#rejection.abort(optionError(text))
    else this.#options.warn(text)
  }
}
