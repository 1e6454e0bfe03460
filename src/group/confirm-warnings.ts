import type { MemberContext } from '../runtime/context.js'
import type { ReleaseSurvey } from '../services/compat/release-survey.js'
import { releaseOf } from '../services/compat/releases.js'
import { hasFeature, MAJORITY } from '../wire/features.js'
import { holdsSeat } from '../wire/seats.js'
import type { AgreedView } from '../wire/view-codec.js'

/** How long a rolling restart may take for one server. */
const RESTART_MS = 60_000

/** Names the members that keep this member's `confirm: 'majority'` from taking effect. */
export class ConfirmWarnings {
  readonly #context: MemberContext
  readonly #releases: ReleaseSurvey
  #view!: AgreedView
  /** Names of the servers that lack the option. */
  #lacking = ''
  /** Names of the older members that have been reported since the views lost the feature. */
  readonly #named = new Set<string>()

  constructor(context: MemberContext, releases: ReleaseSurvey) {
    this.#context = context
    this.#releases = releases
  }

  onView(view: AgreedView): void {
    const { options, driver } = this.#context
    if (options.confirm === undefined) return
    this.#view = view
    const isKnown = hasFeature(view, MAJORITY)
    if (isKnown) this.#named.clear()
    else driver.schedule(0, this.#findOutdated)
    const servers = view.members.filter(peer => isKnown && peer.confirm === undefined && holdsSeat(view, peer))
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

  readonly #findOutdated = (): void => {
    const { members } = this.#view
    const isExplained = members.some(({ name }) => this.#named.has(name))
    if (isExplained || hasFeature(this.#view, MAJORITY) || this.#context.lifecycle.isLeaving) return
    const { outdated, silent, isOverdue } = this.#releases.ask(MAJORITY, this.#findOutdated)
    if (outdated.length === 0 || (silent.length > 0 && !isOverdue)) return
    for (const { name } of outdated) this.#named.add(name)
    const names = outdated.map(({ name, version }) => `${name} (${version})`).join(', ')
    this.#warn(`until all members run tutti ${releaseOf(MAJORITY)} or later. Upgrade ${names}`)
  }

  #warn(until: string): void {
    this.#context.reporter.warn('TUTTI_CONFIRM', `confirm: 'majority' has no effect ${until}`)
  }
}
