/** Shortest time between two surveys of one observer. */
const SURVEY_MS = 1_000
/** Number of observers that are served in that time. */
const OBSERVERS_MAX = 8

/** Bounds the work that surveys cause. Anybody can send one. */
export class SurveyLimit {
  readonly #byObserver = new Map<string, { readonly sinceMs: number; readonly asked: Set<string> }>()

  /** Returns whether to serve that survey, and counts it if so. @param asked  whose report the observer wants */
  admit(observer: string, nowMs: number, asked = ''): boolean {
    for (const [each, { sinceMs }] of this.#byObserver) if (nowMs - sinceMs >= SURVEY_MS) this.#byObserver.delete(each)
    const known = this.#byObserver.get(observer)
    if (known === undefined ? this.#byObserver.size === OBSERVERS_MAX : known.asked.has(asked)) return false
    if (known === undefined) this.#byObserver.set(observer, { sinceMs: nowMs, asked: new Set([asked]) })
    else known.asked.add(asked)
    return true
  }
}
