import type { PeerContact } from '../../base/ports.js'
import { clause } from '../../base/prose.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import { textOf } from '../../wire/endpoints.js'
import { PORTS_PER_HOST } from '../../wire/limits.js'

const SHOWN_MAX = 8
/** Longer than DNS usually lists a pod that is gone, or one whose process has yet to start. */
const ALONE_MS = 30_000

export const portsFrom = (port: number): string => `the UDP ports ${port} to ${port + PORTS_PER_HOST - 1}`

/** How to find out why other members are not heard, as the end of a sentence. */
export function networkAdvice({ options, driver, self }: MemberContext): string {
  if (options.peers === undefined && self.endpoint.address === '127.0.0.1')
    return 'check that they run on this host, with the same group name, `port` and `secret`'
  if (options.peers === undefined) return 'check the network and the firewall with `tutti probe`'
  const check = options.voter
    ? `check that ${portsFrom(options.port)} are open between the hosts`
    : `check that this host can send to ${portsFrom(options.port)} of every server, and gets their replies`
  const contacts = driver.peerContacts
  if (contacts === undefined) return check
  return contacts.length > 0 ? `${check}. ${answersOf(contacts)}` : 'add their hosts to `peers`, which lists no other'
}

function answersOf(contacts: readonly PeerContact[]): string {
  const clauses = [true, false].flatMap(hasAnswered => {
    // The order of DNS records changes, and a new text would be reported again.
    const all = contacts.flatMap(each => (each.hasAnswered === hasAnswered ? textOf(each.endpoint) : [])).sort()
    const shown = all.length > SHOWN_MAX ? [...all.slice(0, SHOWN_MAX - 1), `${all.length - SHOWN_MAX + 1} more`] : all
    return all.length > 0 ? `${clause(shown, 'has', 'have')} ${hasAnswered ? 'answered' : 'not answered'}` : []
  })
  return `Of the hosts in \`peers\`, ${clauses.join(', but ')}`
}

/**
 * Warns once if a member has never met another host, although `peers` keeps listing some. Each of those hosts may run a
 * group of its own, and no call would wait or fail.
 */
export class IsolationWatch implements MemberPart {
  readonly #context: MemberContext
  #state: 'new' | 'watching' | 'over' = 'new'

  constructor(context: MemberContext) {
    this.#context = context
  }

  onView({ agreed: { members } }: ViewEvent): void {
    if (members.some(({ endpoint }) => endpoint.address !== members[0].endpoint.address)) this.#state = 'over'
    if (this.#state !== 'new' || this.#context.driver.peerContacts === undefined) return
    this.#state = 'watching'
    this.#look([])
  }

  /** @param before  the hosts that were silent at the previous look */
  #look(before: readonly string[]): void {
    const { driver, lifecycle, reporter } = this.#context
    if (this.#state === 'over') return
    const own = this.#context.self.endpoint.address
    const silent = driver.peerContacts!.flatMap(({ endpoint: { address }, hasAnswered }) =>
      hasAnswered || address === own ? [] : address,
    )
    // A `join` that still waits reports that by itself.
    if (!lifecycle.hasJoined || !silent.some(address => before.includes(address)))
      return driver.after(ALONE_MS, () => this.#look(silent))
    this.#state = 'over'
    const problem = `this member has met no member on another host for ${ALONE_MS / 1_000} s`
    reporter.warn('TUTTI_PEERS', `${problem}. If other members are running, ${networkAdvice(this.#context)}`)
  }
}
