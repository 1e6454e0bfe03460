import { messageOf } from '../../base/errors.js'
import { warn } from '../../runtime/logger.js'
import type { CheckedOptions } from '../../runtime/options.js'

const REMEDIES = {
  stateless:
    "it keeps all of the application's messages. Pass the option `state`, so that checkpoints can replace them",
  explicit: 'the application writes its own checkpoints. Call group.checkpoint more often',
  unserved:
    'a witness needs the checkpoints of a server, and none has a newer one. See the warnings of the servers, and run tutti 0.3 or later at all members',
  unread: 'a checkpoint waits for the application. Read the messages, and let state.snapshot return',
  retained: 'a joiner or the application has not finished reading it. Let that reader continue',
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

  pinned(state: string): void {
    const name = JSON.stringify(state)
    const drop = `group.dropState(${name}) or \`tutti state ${this.#options.group} --drop ${name}\``
    const problem = `the log cannot be trimmed, because it has changes of the state ${name}, which is not open at this member`
    this.#warn('TUTTI_LOG_PINNED', `${problem}: open it here, or drop it with ${drop}`, state)
  }

  large(bytes: number, reason: GrowthReason): void {
    const problem = `the log has grown by ${(bytes / 1e6).toFixed(1)} MB without being trimmed`
    const accept = 'set log.checkpointBytes to Infinity to accept the growth'
    this.#warn('TUTTI_LOG_LARGE', `${problem}: ${REMEDIES[reason]}, or ${accept}`)
  }

  checkpointFailed(error: unknown): void {
    const problem = 'an automatic checkpoint failed, and the log grows until one succeeds'
    this.#warn('TUTTI_CHECKPOINT_FAILED', `${problem}: ${messageOf(error)}`)
  }

  checkpointSucceeded(): void {
    this.#reported.delete('TUTTI_CHECKPOINT_FAILED')
  }

  skipped(index: number): void {
    const problem = `the messages up to index ${index} cannot be replayed, because another member has replaced them with its state`
    const remedy =
      'pass the option `state` here too, or set log.checkpointBytes to Infinity at the members that have it'
    this.#warn('TUTTI_REPLAY_INCOMPLETE', `${problem}: ${remedy}`)
  }

  #warn(code: string, text: string, subject = ''): void {
    if (this.#reported.has(code + subject)) return
    this.#reported.add(code + subject)
    warn(this.#options, code, text)
  }
}
