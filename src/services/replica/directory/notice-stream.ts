import { isGone, type TuttiError } from '../../../base/errors.js'
import type { ServiceChannel } from '../../../runtime/service-channel.js'
import { CONTROL } from '../../../runtime/traffic.js'
import { pack } from '../../msgpack/index.js'
import { NOTICE, type Notice, type ToAll } from '../messages.js'

/** The most bytes that the message of a piece adds to it. */
const ENVELOPE_BYTES = 23
const NOTICE_BYTES_MAX = 256 << 20

/** Carries notices of any size as safe messages in total order. A notice counts at the place of its last piece. */
export class NoticeStream {
  readonly #channel: ServiceChannel
  readonly #onError: (error: TuttiError) => void
  /** By incarnation of the sender. */
  readonly #partial = new Map<string, { readonly pieces: Uint8Array[]; length: number }>()

  constructor(channel: ServiceChannel, failed: (error: TuttiError) => void) {
    this.#channel = channel
    this.#onError = failed
  }

  send(notice: Notice): void {
    const bytes = pack(notice)
    const pieceBytes = Math.max(1, this.#channel.payloadBytesMax - ENVELOPE_BYTES)
    const sends: Promise<unknown>[] = []
    for (let at = 0; at < bytes.length; at += pieceBytes) {
      const piece: ToAll = ['notice', at, bytes.length, bytes.subarray(at, at + pieceBytes)]
      sends.push(this.#channel.multicast(pack(piece), { safe: true, traffic: CONTROL }))
    }
    void Promise.allSettled(sends).then(results => {
      const last = results.at(-1)!
      // After an exclusion, the report in the next view replaces the notice.
      if (last.status === 'rejected' && !isGone(last.reason)) this.#onError(last.reason)
    })
  }

  /** Returns the notice that this piece completes, or null. */
  receive(from: string, offset: number, length: number, piece: Uint8Array): Notice | null {
    const partial = offset === 0 ? { pieces: [], length: 0 } : this.#partial.get(from)
    this.#partial.delete(from)
    // The notice began in an earlier view.
    if (partial?.length !== offset) return null
    partial.pieces.push(piece)
    partial.length += piece.length
    if (partial.length < length && length <= NOTICE_BYTES_MAX) {
      this.#partial.set(from, partial)
      return null
    }
    const notice = NOTICE.read(Buffer.concat(partial.pieces))
    if (notice === null) this.#channel.countMalformed()
    return notice
  }

  /** Drops the incomplete notices when a view ends. */
  reset(): void {
    this.#partial.clear()
  }
}
