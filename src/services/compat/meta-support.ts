import { TuttiError } from '../../base/errors.js'
import type { MemberContext } from '../../runtime/context.js'
import { hasFeature, PRESENCE } from '../../wire/features.js'
import type { AgreedView } from '../../wire/view-codec.js'
import type { ReleaseSurvey } from './release-survey.js'

/** Refuses the join, or warns, if an older member keeps this member's `meta` out of the views. */
export class MetaSupport {
  #problem: 'none' | 'unreported' | 'reported' = 'none'
  readonly #context: MemberContext
  readonly #survey: ReleaseSurvey
  readonly #refuseJoin: (error: TuttiError) => void

  constructor(context: MemberContext, survey: ReleaseSurvey, refuseJoin: (error: TuttiError) => void) {
    this.#context = context
    this.#survey = survey
    this.#refuseJoin = refuseJoin
  }

  /** This member has metadata, and its view cannot carry it. */
  get isMissing(): boolean {
    return this.#problem !== 'none'
  }

  onView(view: AgreedView): void {
    if (this.#context.options.meta === undefined || hasFeature(view, PRESENCE)) this.#problem = 'none'
    else if (this.#problem === 'none') this.#problem = 'unreported'
    if (this.isMissing) this.#context.driver.schedule(0, this.#check)
  }

  readonly #check = (): void => {
    const { lifecycle, reporter } = this.#context
    if (this.#problem !== 'unreported' || lifecycle.isLeaving) return
    const [older] = this.#survey.ask(PRESENCE, this.#check).outdated
    if (older === undefined) return
    this.#problem = 'reported'
    const problem = `${older.name} runs tutti ${older.version}, which does not have the option \`meta\``
    if (lifecycle.hasJoined)
      reporter.warn('TUTTI_OUTDATED', `${problem}, so no member has metadata. Upgrade ${older.name}`)
    else this.#refuseJoin(new TuttiError('ERR_TUTTI_VERSION', `${problem}: upgrade it first`))
  }
}
