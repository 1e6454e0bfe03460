import { NOTHING } from '../../../base/async.js'
import { TuttiError } from '../../../base/errors.js'
import { type Traffic, WRITE } from '../../../runtime/traffic.js'
import type { ChangeOptions } from '../change-options.js'
import type { ResultSlot } from '../machine.js'

/** One call that changes a state, from the call to its result. See `WriteQueue`. */
export class PendingWrite implements ResultSlot {
  /** The message of the latest attempt. */
  message: Uint8Array
  /** The first message of a change with an id. */
  readonly request: Uint8Array | undefined
  result: ResultSlot['result']
  /** An earlier attempt may have been applied. */
  isInDoubt = false
  /** `Copy.recorded` and `Copy.losses` before the first attempt that may have been applied. */
  recorded = 0
  losses = 0
  readonly safe: boolean
  readonly conditional: boolean
  readonly traffic: Traffic
  readonly isObsolete: (() => boolean) | undefined
  /** Withdraws the message while it waits for the window. */
  readonly withdrawal: AbortController | undefined
  /** Removes the listener from the caller's signal. */
  detach = NOTHING
  readonly #signal: AbortSignal | undefined
  readonly #call = Promise.withResolvers<unknown>()

  constructor(
    message: Uint8Array,
    { id, safe = true, conditional = false, signal, traffic = WRITE, isObsolete }: ChangeOptions,
  ) {
    this.message = message
    this.request = id === undefined || id === null ? undefined : message
    this.safe = safe
    this.conditional = conditional
    this.traffic = traffic
    this.isObsolete = isObsolete
    this.withdrawal = conditional || signal !== undefined ? new AbortController() : undefined
    this.#signal = signal
  }

  get promise(): Promise<unknown> {
    return this.#call.promise
  }

  settle(error?: unknown): void {
    const { resolve, reject } = this.#call
    this.detach()
    if (error !== undefined) return reject(this.isInDoubt && !this.#signal?.aborted ? unknownFate(error) : error)
    const result = this.safe ? this.result : undefined
    if (result?.error === undefined) resolve(result?.value)
    else reject(result.error)
  }
}

export const unknownFate = (cause?: unknown): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_FATE_UNKNOWN',
    'this member was separated from the group before the change was committed. ' +
      'The change may or may not have been applied. Check the state before you repeat it',
    cause === undefined ? undefined : { cause },
  )
