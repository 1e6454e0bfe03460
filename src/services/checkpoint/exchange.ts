import type { Delivery } from '../../base/delivery.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import type { Checkpointer } from './checkpointer.js'
import { type CheckpointAnswer, FORMAT } from './exchange-messages.js'
import { CheckpointFetcher } from './fetcher.js'
import { CheckpointProvider } from './provider.js'

/** Both sides of the channel on which witnesses fetch checkpoints. */
export class CheckpointExchange {
  readonly fetcher: CheckpointFetcher
  readonly #provider: CheckpointProvider
  readonly #channel: ServiceChannel

  constructor(channel: ServiceChannel, context: MemberContext, checkpoints: Checkpointer) {
    this.#channel = channel
    this.fetcher = new CheckpointFetcher(channel, checkpoints)
    this.#provider = new CheckpointProvider(channel, context, checkpoints)
  }

  /** Returns false for the messages of another channel. */
  onDelivery(delivery: Delivery): boolean {
    if (delivery.channel !== this.#channel.tag) return false
    const { incarnation } = delivery.from
    const answers: CheckpointAnswer[] = []
    for (const { data } of delivery.messages()) {
      const message = FORMAT.read(data)
      if (message === null) this.#channel.countMalformed()
      else if (message[0] === 'fetch') void this.#provider.onRequest(incarnation, message)
      else answers.push(message)
    }
    this.fetcher.onAnswers(incarnation, answers, () => this.#channel.consume(delivery))
    return true
  }

  /** This member has lost its view, or closes. */
  abandon(): void {
    this.fetcher.abandon()
    this.#provider.abandon()
  }
}
