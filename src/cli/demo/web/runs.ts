import { randomUUID } from 'node:crypto'
import { Recent } from '../../../base/recent.js'
import { CHAPTERS, perform } from '../../../sim/diagram/chapters/index.js'
import type { AudienceAct, DiagramPanel, Mark } from '../../../sim/diagram/marks.js'
import { NAMES } from '../../../sim/diagram/names.js'
import * as playground from '../../../sim/diagram/playground.js'

/** Opening one more playground ends the one that has been idle the longest. */
export const RUNS_MAX = 32
/** The most that one request may simulate, so that one page cannot keep the others waiting for long. */
const STEP_MS_MAX = 2_000

/** Thrown for a run that the server no longer has. */
export class UnknownRun extends Error {}

export type RunRequest = Readonly<Record<string, unknown>>

/** What the page needs before its first run: the captions of all chapters, and the rules of the playground. */
export function contents(): object {
  const captions = CHAPTERS.map(({ scripts: _, ...caption }) => caption)
  const { PLAYGROUND, TICK_MS, RUN_MS_MAX, LOSS_PERCENT, LOSS_PERCENT_MAX, NAME_CHARS_MAX } = playground
  const rules = { names: NAMES, TICK_MS, STEP_MS_MAX, RUN_MS_MAX, LOSS_PERCENT, LOSS_PERCENT_MAX, NAME_CHARS_MAX }
  return { captions: [PLAYGROUND, ...captions], rules }
}

/** The runs that the page may ask for. Each method checks its request, and throws a RangeError if it is bad. */
export class Runs {
  readonly #playgrounds = new Recent<unknown, playground.Playground>(RUNS_MAX)

  chapter({ name, seed }: RunRequest): Promise<DiagramPanel[]> {
    const chapter = CHAPTERS.find(each => each.name === name)
    if (chapter === undefined) throw new RangeError(`there is no chapter named ${name}`)
    return perform(chapter, seedOf(seed))
  }

  /** Opens a playground, and returns its id. `replaces` in the request names the page's previous one. */
  async open({ seed, members, replaces }: RunRequest): Promise<string> {
    this.#playgrounds.delete(replaces)
    const id = randomUUID()
    this.#playgrounds.set(id, await playground.Playground.open(seedOf(seed), members as number))
    return id
  }

  advance({ id, toMs, acts }: RunRequest): Promise<Mark[]> {
    const run = this.#playgrounds.get(id)
    if (run === undefined)
      throw new UnknownRun(
        `this run has ended, because the web server keeps only ${RUNS_MAX} playgrounds; press Replay`,
      )
    if (typeof toMs !== 'number' || toMs > run.scene.nowMs + STEP_MS_MAX + playground.TICK_MS)
      throw new RangeError(`toMs must be at most ${STEP_MS_MAX} ms ahead`)
    if (!Array.isArray(acts) || !acts.every(isAct)) throw new RangeError('an act has atMs, a verb and a value')
    this.#playgrounds.set(id, run)
    return run.advance(toMs, acts)
  }
}

function seedOf(seed: unknown): number {
  if (Number.isSafeInteger(seed) && (seed as number) >= 0) return seed as number
  throw new RangeError('the seed must be a whole number from 0 to 2^53 - 1')
}

function isAct(value: unknown): value is AudienceAct {
  const act = (value ?? {}) as RunRequest
  return typeof act.atMs === 'number' && typeof act.verb === 'string' && typeof act.value === 'string'
}
