import { isGone, messageOf, TuttiError } from '../base/errors.js'
import type { ServiceChannel } from '../runtime/service-channel.js'
import { CONTROL } from '../runtime/traffic.js'
import { CHUNK_BYTES_MAX } from './chunks.js'

/** An envelope may need a second byte for the length of a full part. */
const LENGTH_BYTES = 1

/** The messages in which one protocol sends bytes to a member. proto/payloads.md specifies them. */
export interface TransferFormat {
  /** Also called with an empty part, to measure the envelope. */
  part(part: Uint8Array): Uint8Array
  end(): Uint8Array
  failure(why: string): Uint8Array
}

type Link = Pick<ServiceChannel, 'payloadBytesMax' | 'tell'>

/**
 * The sending end of a transfer: of a state, a log, a checkpoint or a backup. Each method resolves to false if the
 * receiver or this member is gone, and rejects with any other error.
 */
export class TransferSender {
  readonly payloadBytesMax: number
  readonly #tell: (message: Uint8Array) => Promise<unknown>
  readonly #format: TransferFormat
  readonly #isWanted: () => boolean

  /** @param isWanted  whether the receiver still needs the transfer */
  constructor(link: Link, to: string, format: TransferFormat, isWanted = (): boolean => true) {
    this.payloadBytesMax = link.payloadBytesMax
    this.#tell = message => link.tell(to, message, CONTROL)
    this.#format = format
    this.#isWanted = isWanted
  }

  /** Size of the largest part that fits into a message. At least 1: a limit that is too small fails at the send. */
  partBytes(format = this.#format): number {
    // A part may be a Buffer, whose envelope is longer than that of a Uint8Array.
    const room = this.payloadBytesMax - format.part(Buffer.alloc(0)).length - LENGTH_BYTES
    return Math.max(1, Math.min(room, CHUNK_BYTES_MAX))
  }

  /** Sends the parts, and then the end marker. If `parts` throws, no end marker follows. */
  async sendAll(parts: AsyncIterable<Uint8Array>, format = this.#format): Promise<boolean> {
    for await (const part of parts) if (!(await this.send(format.part(part)))) return false
    return this.send(format.end())
  }

  /** Tells the receiver why the transfer has failed, in as much detail as fits into a message. */
  fail(cause: unknown): Promise<boolean> {
    const why = messageOf(cause)
    const message = this.#format.failure(why)
    const excess = message.length - this.payloadBytesMax
    // A character takes up to three bytes.
    return excess > 0 && why !== '' ? this.fail(why.slice(0, -Math.ceil(excess / 3))) : this.send(message)
  }

  async send(message: Uint8Array): Promise<boolean> {
    if (!this.#isWanted()) return false
    if (message.length > this.payloadBytesMax) throw limitTooSmall(message.length - this.payloadBytesMax)
    try {
      await this.#tell(message)
      return true
    } catch (error) {
      if (isGone(error)) return false
      throw error
    }
  }
}

export const limitTooSmall = (missingBytes: number): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_MESSAGE_SIZE',
    `limits.messageBytesMax is at least ${missingBytes} bytes too small for the transfer to another member: found the group with a larger limit`,
  )
