import { stateError } from '../../base/errors.js'
import { type LoadedState, lastState } from '../../log/checkpoint-state.js'
import { lastIndexIn } from '../../log/persistent-state.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { tutti } from '../../wire/generated/control.js'
import { splitChunks } from '../chunks.js'
import { pack } from '../msgpack/index.js'
import { type TransferFormat, TransferSender } from '../transfer-sender.js'
import type { Checkpointer } from './checkpointer.js'
import type { CheckpointAnswer, CheckpointFetch } from './exchange-messages.js'

/** Sends this member's newest checkpoint to the witnesses that ask for it. */
export class CheckpointProvider {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #checkpoints: Checkpointer
  /** By incarnation: the request that is being answered. The next one ends it. */
  readonly #requests = new Map<string, CheckpointFetch>()

  constructor(channel: ServiceChannel, context: MemberContext, checkpoints: Checkpointer) {
    this.#channel = channel
    this.#context = context
    this.#checkpoints = checkpoints
  }

  async onRequest(by: string, request: CheckpointFetch): Promise<void> {
    const isWanted = (): boolean => this.#requests.get(by) === request
    const sender = new TransferSender(this.#channel, by, formatOf(request[1]), isWanted)
    this.#requests.set(by, request)
    const release = this.#context.journal!.retain()
    const isComplete = await this.#send(sender, request).catch(cause => this.#onError(cause))
    release()
    if (!isComplete) await sender.fail('').catch(cause => this.#onError(cause))
    if (isWanted()) this.#requests.delete(by)
  }

  /** This member has lost its view, and its checkpoint may have messages that the group lacks. */
  abandon(): void {
    this.#requests.clear()
  }

  async #send(sender: TransferSender, [, , after, upTo]: CheckpointFetch): Promise<boolean> {
    const journal = this.#context.journal!
    // A checkpoint that is under way may replace the file of the last one.
    await this.#checkpoints.idle
    const state = journal.isIncomplete ? undefined : await lastState(journal.port, journal.persisted)
    if (state === undefined || state.states.lag > 0) return false
    if (state.states.index <= after || lastIndexIn(state.states) > upTo) return false
    return sender.sendAll(splitChunks(chunksOf(state), sender.partBytes()))
  }

  #onError(cause: unknown): false {
    if (!this.#checkpoints.isClosed && !this.#context.journal!.heals(cause))
      this.#context.reporter.alert(stateError('a checkpoint could not be sent to a witness', cause))
    return false
  }
}

const formatOf = (id: number): TransferFormat => ({
  // A Buffer would have a longer envelope than the empty array that measures it.
  part: part => pack(['part', id, new Uint8Array(part)] satisfies CheckpointAnswer),
  end: () => pack(['end', id] satisfies CheckpointAnswer),
  failure: () => pack(['none', id] satisfies CheckpointAnswer),
})

/** The view and the votes in the header are this member's own, and stay here. */
async function* chunksOf({ states, chunks }: LoadedState): AsyncGenerator<Uint8Array> {
  yield tutti.CheckpointHeader.encode(states).finish()
  yield new Uint8Array(0)
  yield* chunks
}
