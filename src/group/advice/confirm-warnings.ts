import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import { holdsSeat } from '../../wire/seats.js'

/** How long a rolling restart may take for one server. */
const RESTART_MS = 60_000

/** Names the members that keep this member's `confirm: 'majority'` from taking effect. */
export class ConfirmWarnings implements MemberPart {
  readonly #context: MemberContext
  /** Names of the servers that lack the option. */
  #lacking = ''

  constructor(context: MemberContext) {
    this.#context = context
  }

  onView({ agreed: view }: ViewEvent): void {
    const { options, driver } = this.#context
    if (options.confirm === undefined) return
    const servers = view.members.filter(peer => peer.confirm === undefined && holdsSeat(view, peer))
    const lacking = servers
      .map(({ name }) => name)
      .sort()
      .join(', ')
    if (lacking !== '' && lacking !== this.#lacking)
      driver.after(RESTART_MS, () => {
        if (lacking === this.#lacking)
          this.#warn(`until all servers set it. Pass it (--confirm majority) at ${lacking}`)
      })
    this.#lacking = lacking
  }

  #warn(until: string): void {
    this.#context.reporter.warn('TUTTI_CONFIRM', `confirm: 'majority' has no effect ${until}`)
  }
}
