// Rule R27 is defined in docs/internals/recovery.md.

import { messageOf } from '../base/errors.js'
import { listed } from '../base/prose.js'
import type { MemberContext } from '../runtime/context.js'
import type { Checkpointer, RescueOutcome } from './checkpoint/checkpointer.js'
import { CheckpointRetry } from './checkpoint/retry.js'

/** The changes from before the loss take effect within a sync of the others. */
const SOON_MS = 50
const QUICK_ATTEMPTS = 20

const OBSTACLES = {
  later: 'It is writing a checkpoint from memory, which waits for the application and for the other members',
  stateless: "Only those files had the application's messages, because the option `state` is missing",
  explicit: 'The application writes its own checkpoints, so call group.checkpoint',
  unknown: 'It had not read its log yet, so it does not know which replicated states the log had',
} as const

const obstacleOf = (outcome: Exclude<RescueOutcome, 'saved'>): string =>
  typeof outcome === 'string'
    ? OBSTACLES[outcome]
    : `Only those files had ${listed(outcome.pinning)}, because no such state is open at this member`

/** Makes a log whole again that has lost files, with a checkpoint from this member's memory (R27). */
export class LogRescuer {
  readonly #context: MemberContext
  readonly #checkpoints: Checkpointer
  readonly #retry: CheckpointRetry
  #obstacle: string = OBSTACLES.later
  /** Attempts since the loss. Undefined while there is none. */
  #attempts: number | undefined

  constructor(context: MemberContext, checkpoints: Checkpointer) {
    this.#context = context
    this.#checkpoints = checkpoints
    this.#retry = new CheckpointRetry(context.driver, this.#attempt)
  }

  /** Why this member confirms nothing, and what helps. */
  get remedy(): string {
    const problem = "this member's log has lost files, so it confirms no write until it has a new log"
    const remedy =
      'Start the other servers. If their logs are lost too, let the application save what it has open before you stop it'
    return `${problem}. ${this.#obstacle}. ${remedy}`
  }

  /** The log has lost files. The attempts go on until it is whole, or has been replaced. */
  begin(): void {
    if (this.#attempts !== undefined) return
    this.#attempts = 0
    this.#obstacle = OBSTACLES.later
    this.#retry.onSuccess()
    this.#context.driver.after(0, this.#attempt)
  }

  readonly #attempt = (): void => void this.#rescue()

  async #rescue(): Promise<void> {
    const { journal, driver } = this.#context
    let mayComeSoon = false
    try {
      const outcome = journal!.isLost ? await this.#checkpoints.rescue() : 'saved'
      if (outcome !== 'saved') this.#obstacle = obstacleOf(outcome)
      mayComeSoon = outcome === 'later' && this.#attempts!++ < QUICK_ATTEMPTS
    } catch (error) {
      this.#obstacle = `Its checkpoint from memory has failed, and is tried again (${messageOf(error)})`
    }
    if (this.#checkpoints.isClosed) return
    if (!journal!.isLost) this.#attempts = undefined
    else if (mayComeSoon) driver.after(SOON_MS, this.#attempt)
    else this.#retry.onFailure(0)
  }
}
