import type { MemberReport, View } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { supports } from './releases.js'

/** A member answers at most one survey in a second. */
const SURVEY_MS = 1_100
const ROUNDS_MAX = 3

export interface SurveyFindings {
  readonly outdated: readonly Pick<MemberReport, 'name' | 'version'>[]
  /** Names of the members that have not answered. */
  readonly silent: readonly string[]
  /** The survey has been repeated in this view for so long that the rest may never answer. */
  readonly isOverdue: boolean
}

/**
 * Finds the members whose release keeps a feature out of the view. The view alone does not show that there are any,
 * because it also lacks the feature for a moment after the last one has gone.
 */
export class ReleaseSurvey {
  readonly #context: MemberContext
  /** By incarnation. */
  readonly #versions = new Map<string, string>()
  #listeners = new Set<() => void>()
  #view: View | null = null
  #rounds = 0
  #isRunning = false

  constructor(context: MemberContext) {
    this.#context = context
  }

  /** Returns what is known so far. Calls `onNews` once when that may have changed: ask again then to continue. */
  ask(feature: number, onNews: () => void): SurveyFindings {
    const { view, self, driver } = this.#context
    const isNewView = view !== this.#view
    if (isNewView) this.#rounds = 0
    this.#view = view
    const others = view!.members.filter(({ incarnation }) => incarnation !== self.incarnation)
    const outdated = others.flatMap(({ name, incarnation }) => {
      const version = this.#versions.get(incarnation)
      return version === undefined || supports(version, feature) ? [] : { name, version }
    })
    const silent = others.filter(({ incarnation }) => !this.#versions.has(incarnation)).map(({ name }) => name)
    this.#listeners.add(onNews)
    if (silent.length > 0 && (isNewView || !this.#isRunning)) driver.survey()
    if (!this.#isRunning) this.#beginRound()
    return { outdated, silent, isOverdue: this.#rounds >= ROUNDS_MAX }
  }

  onReport({ incarnation, version }: MemberReport): void {
    if (!this.#isRunning || this.#versions.has(incarnation) || !this.#context.member(incarnation)) return
    this.#versions.set(incarnation, version)
    this.#notify()
  }

  #beginRound(): void {
    for (const each of this.#versions.keys()) if (!this.#context.member(each)) this.#versions.delete(each)
    this.#isRunning = true
    this.#context.driver.after(SURVEY_MS, () => {
      this.#isRunning = false
      this.#rounds++
      this.#notify()
    })
  }

  #notify(): void {
    const listeners = this.#listeners
    this.#listeners = new Set()
    for (const onNews of listeners) onNews()
  }
}
