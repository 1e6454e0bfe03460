import { inspect } from 'node:util'
import type { Group } from 'tutti'
import { failureOf } from './failure.js'
import type { TopicRequest } from './types.js'

const WARNING_INTERVAL_MS = 10_000

/** Warns of the errors that the handlers of one bus throw after their callers have given up. */
export class LateFailures {
  #quietUntilMs = Number.NEGATIVE_INFINITY
  #skipped = 0

  report({ internals }: Group, { topic, from }: TopicRequest, thrown: unknown): void {
    const nowMs = internals.clock.now()
    if (nowMs < this.#quietUntilMs) return void this.#skipped++
    const { message, stack = message } = failureOf(thrown)
    const problem = `the handler for ${inspect(topic)} threw after its caller ${from.name} had stopped waiting`
    const skipped = this.#skipped > 0 ? ` (such errors since the last warning: ${this.#skipped})` : ''
    this.#quietUntilMs = nowMs + WARNING_INTERVAL_MS
    this.#skipped = 0
    // A warning is one line.
    const trace = (stack.includes(message) ? stack : `${message}\n${stack}`).replace(/\n\s*/g, ' ')
    internals.warn('TUTTI_HANDLER_FAILED', `${problem}${skipped}: ${trace}`)
  }
}
