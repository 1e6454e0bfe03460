import { optionError, type TuttiError } from '../base/errors.js'
import type { Member, ViewEvent } from '../base/types.js'
import type { AgreedView } from '../wire/view-codec.js'
import type { MemberContext } from './context.js'
import type { MemberPart } from './member-parts.js'
import type { CheckedOptions } from './options.js'

/** The option of `join` that makes everything in this member strict, if any. */
export function strictOptionOf({ log, state, safe }: CheckedOptions): string | undefined {
  if (log !== undefined) return 'the option `log`'
  if (state !== undefined) return 'the option `state`'
  return safe ? 'safe: true' : undefined
}

/**
 * Keeps the *strict* state of a group without a size on one host: whatever must neither lose a write nor grant a right
 * twice.
 *
 * A process that hears nobody must found a group. So no protocol can make two hosts safe without a size, and nobody can
 * notice a split while it lasts. But tutti can refuse the deployment while its network works, which is normally at its
 * first start. Only the newcomer is refused, so a stranger cannot break a process that was there first.
 */
export class OneHost implements MemberPart {
  readonly #context: MemberContext
  /** The addresses that this member has had. Its neighbours may not have announced a move yet. */
  readonly #addresses = new Set<string>()
  #isStrict = false
  #view: AgreedView | undefined
  /** An older voter on another host. It still counts after it has gone, because it may only be cut off. */
  #elder: Member | undefined

  constructor(context: MemberContext) {
    this.#context = context
  }

  /**
   * Whether this member votes in a group that has neither stated its size, nor accepted the risk of a loss. Before the
   * first view, only this member's options count.
   */
  get isUnsized(): boolean {
    const { voter, quorumMin, rules } = this.#context.options
    const view = this.#view
    if (!voter || quorumMin !== undefined) return false
    if (view === undefined) return !rules.continues
    return view.servers === undefined && view.quorumMin === 1 && !view.isQuorumMinStated && !view.continues
  }

  /** Whether this member has begun to use strict state. It is never refused after that. */
  get isStrict(): boolean {
    return this.#isStrict
  }

  /** Whether that member runs on this host. */
  isLocal({ endpoint }: Pick<Member, 'endpoint'>): boolean {
    return this.#addresses.has(endpoint.address)
  }

  onView(event: ViewEvent): void {
    const { agreed, change } = event
    const { rank, self } = this.#context
    this.#view = agreed
    // The group has excluded this member since.
    if (rank < 0) return
    // Behind an address translator, the view has another address than this member knows.
    for (const { endpoint } of [self, agreed.members[rank]]) this.#addresses.add(endpoint.address)
    // A member meets older ones only when it joins. Later changes of rank come from votes.
    if (change.stayed.length > 0) return
    this.#elder ??= agreed.members.slice(0, rank).find(peer => peer.role !== 'non-voter' && !this.isLocal(peer))
  }

  /** Why this member must not begin to use `what`, which is strict. Undefined if it may. */
  refusalOf(what: string): TuttiError | undefined {
    if (this.isStrict || this.#elder === undefined || !this.isUnsized) return undefined
    const { name, endpoint } = this.#elder
    return optionError(
      `${what} needs the option \`servers\`, because this member has met a voter on another host ` +
        `(${name} at ${endpoint.address}). Without it, two hosts could commit different writes, or hold the same lock. ` +
        'Choose the processes that vote, and pass their number at each of them, such as `servers: 3` (--servers 3). ' +
        'It takes three to survive the loss of one. Pass voter: false (--client) at all other members. ' +
        'To accept that risk instead, pass quorumMin: 1 (--quorum-min 1)',
    )
  }

  /** @throws TuttiError  if this member must not begin to use `what` */
  admit(what: string): void {
    const refusal = this.refusalOf(what)
    if (refusal !== undefined) throw refusal
    this.onStrictUse()
  }

  onStrictUse(): void {
    this.#isStrict = true
  }
}
