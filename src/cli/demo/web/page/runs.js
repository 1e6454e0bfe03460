/**
 * The two kinds of run that the page plays. Both have panels with marks, an axis, and a range of it that can be shown.
 */
import { foldedAxis, LINEAR } from '../axis.js'
import { since } from '../sheet.js'

/** How many seconds a chapter takes at normal speed, at most. */
const CHAPTER_SECONDS_MAX = 16
/** A short chapter is not stretched to that time. It shows at least this many units of its axis per second. */
const CHAPTER_RATE_MIN = 5
/** How many simulated milliseconds the playground shows per second at normal speed. */
const PLAYGROUND_RATE = 50
/** How far the user can rewind the playground. One more screen of marks is kept before that. */
const HISTORY_MS = 3_000
const SCREEN_MS = 1_000
/** How many seconds of playback the server's run is ahead of the diagram. That is where an act takes effect. */
const LEAD_SECONDS = 0.4

/** Calls the server, and resolves with its answer. Rejects with an error that has its explanation and the `status`. */
export async function call(name, request = {}) {
  const response = await fetch(`/${name}`, { method: 'POST', body: JSON.stringify(request) }).catch(cause => {
    throw new Error('the web server does not answer; start `tutti demo --web` again, and reload this page', { cause })
  })
  if (response.ok) return response.json()
  throw Object.assign(new Error(await response.text()), { status: response.status })
}

export async function openChapter({ name, focus }, { seed }) {
  const panels = await call('chapter', { name, seed })
  const axis = foldedAxis(
    panels.flatMap(({ marks }) => marks),
    focus,
  )
  const rate = Math.max(CHAPTER_RATE_MIN, axis.length / CHAPTER_SECONDS_MAX)
  return { panels, axis, from: 0, to: axis.length, isComplete: true, rate }
}

export class PlaygroundRun {
  static #lastId
  axis = LINEAR
  rate = PLAYGROUND_RATE
  panels = [{ title: 'The group', marks: [] }]
  from = 0
  to = 0
  isComplete = false
  /** The past acts, followed by those from the URL that are still to come. */
  acts
  #id
  #rules
  #sent = 0
  /** The time up to which the server has been asked to run. */
  #askedMs = 0

  /** @param report  called if the server refuses the first acts */
  static async open({ seed, members, acts }, rules, report) {
    const playground = new PlaygroundRun()
    playground.acts = [...acts]
    playground.#rules = rules
    playground.#id = await call('open', { seed, members, replaces: PlaygroundRun.#lastId })
    PlaygroundRun.#lastId = playground.#id
    await playground.#advance(rules.TICK_MS).catch(error => {
      if (playground.isComplete) throw error
      report(error)
      return playground.#advance(rules.TICK_MS)
    })
    return playground
  }

  /** The acts that have been sent to the server. */
  get pastActs() {
    return this.acts.slice(0, this.#sent)
  }

  /** The past acts, and those that the server gets next. */
  get settledActs() {
    return this.acts.filter(({ atMs }, i) => i < this.#sent || atMs === this.#askedMs)
  }

  /** Adds an act of the user, which replaces the remaining acts from the URL. */
  act(verb, value = '') {
    this.acts = [...this.settledActs, { atMs: this.#askedMs, verb, value }]
  }

  /** Keeps the run ahead of a position. Resolves with the new marks, or returns undefined if there is nothing to do. */
  supply(position, speed) {
    const { TICK_MS, STEP_MS_MAX, RUN_MS_MAX } = this.#rules
    if (this.isComplete || this.#askedMs > this.to) return undefined
    const leadMs = Math.max(2 * TICK_MS, this.rate * speed * LEAD_SECONDS)
    const isActDue = this.acts[this.#sent]?.atMs === this.to
    if (this.to - position > leadMs * 0.6 && !isActDue) return undefined
    const stepMs = Math.max(2 * TICK_MS, Math.ceil((position + leadMs - this.to) / TICK_MS) * TICK_MS)
    return this.#advance(Math.min(RUN_MS_MAX, this.to + Math.min(STEP_MS_MAX, stepMs)))
  }

  /** Marks before this time are forgotten. */
  get oldestMs() {
    return this.from - SCREEN_MS
  }

  async #advance(toMs) {
    const later = this.acts.findIndex(({ atMs }, i) => i >= this.#sent && atMs >= toMs)
    const acts = this.acts.slice(this.#sent, later < 0 ? undefined : later)
    this.#sent += acts.length
    this.#askedMs = toMs
    let marks
    try {
      marks = await call('advance', { id: this.#id, toMs, acts })
    } catch (error) {
      // The run goes on without the acts that the server has refused.
      this.isComplete = error.status !== 400 || acts.length === 0
      if (!this.isComplete) this.acts = this.acts.filter(act => !acts.includes(act))
      this.#sent -= acts.length
      this.#askedMs = this.to
      throw error
    }
    this.to = toMs
    this.from = Math.max(0, toMs - HISTORY_MS)
    this.isComplete = toMs === this.#rules.RUN_MS_MAX
    const [panel] = this.panels
    panel.marks = since([...panel.marks, ...marks], this.oldestMs)
    return marks
  }
}
