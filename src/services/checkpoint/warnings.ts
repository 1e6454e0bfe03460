import { messageOf } from '../../base/errors.js'
import { sizeText } from '../../base/prose.js'
import { warn } from '../../runtime/logger.js'
import type { CheckedOptions } from '../../runtime/options.js'

const REMEDIES = {
  stateless:
    "Without the option `state`, it keeps all of the application's messages. " +
    'Pass that option, so that checkpoints can replace them',
  explicit: 'The application writes its own checkpoints, so call group.checkpoint more often',
  unserved:
    'A witness needs the checkpoints of a server, and no server has a newer one. See the warnings of the servers',
  unread: 'A checkpoint is waiting for the application. Read the messages, and make sure that state.snapshot returns',
  retained: 'A joining member or the application has not finished reading the log. Let that reader continue',
} as const

/** Why no automatic checkpoint trims the log. */
export type GrowthReason = keyof typeof REMEDIES

/**
 * Tells the operator about a log that needs attention, once for each cause. Not through 'error', on which many programs
 * exit.
 */
export class LogWarnings {
  readonly #options: CheckedOptions
  readonly #reported = new Set<string>()

  constructor(options: CheckedOptions) {
    this.#options = options
  }

  onPinned(state: string): void {
    const name = JSON.stringify(state)
    const drop = `group.dropState(${name}) or \`tutti state ${this.#options.group} --drop ${name}\``
    const problem = `the log cannot be trimmed, because it has changes of the state ${name}, which is not open at this member`
    this.#warn('TUTTI_LOG_PINNED', `${problem}. Open the state here, or drop it with ${drop}`, state)
  }

  onLargeLog(bytes: number, reason: GrowthReason): void {
    const problem = `the log has grown by ${sizeText(bytes)} without being trimmed`
    const accept = 'To accept the growth, set log.checkpointBytes to Infinity'
    this.#warn('TUTTI_LOG_LARGE', `${problem}. ${REMEDIES[reason]}. ${accept}`)
  }

  onCheckpointFailed(error: unknown): void {
    const problem = 'an automatic checkpoint failed. Nothing is lost, but the log grows until a retry succeeds'
    this.#warn('TUTTI_CHECKPOINT_FAILED', `${problem}. The error was: ${messageOf(error)}`)
  }

  onCheckpointSucceeded(): void {
    this.#reported.delete('TUTTI_CHECKPOINT_FAILED')
  }

  #warn(code: string, text: string, subject = ''): void {
    if (this.#reported.has(code + subject)) return
    this.#reported.add(code + subject)
    warn(this.#options, code, text)
  }
}
