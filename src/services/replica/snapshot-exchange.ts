import { deferred } from '../../async.js'
import { isGone, messageOf } from '../../errors.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import type { Member } from '../../types.js'
import { hasFeature, MACHINES } from '../../wire/features.js'
import { sendChunks } from '../chunks.js'
import { pack } from '../msgpack/index.js'
import type { ToOne } from './messages.js'
import type { Machine } from './options.js'
import type { StateSnapshot } from './snapshot.js'

/** A snapshot on its way to this member. */
export class IncomingSnapshot implements AsyncIterable<Uint8Array> {
  readonly provider: Member
  readonly transfer: number
  /** Index of the last change in it; undefined until all parts have arrived. */
  index: number | undefined
  bytes = 0
  isCancelled = false
  readonly #parts: Uint8Array[] = []
  #more = deferred<void>()
  readonly #cancelled = deferred<void>()

  constructor(provider: Member, transfer: number) {
    this.provider = provider
    this.transfer = transfer
  }

  get cancelled(): Promise<void> {
    return this.#cancelled.promise
  }

  /** @param part  null when the snapshot is complete */
  add(part: Uint8Array | null, index: number): void {
    if (part === null) this.index = index
    else this.#parts.push(part)
    this.bytes += part?.length ?? 0
    this.#more.resolve()
  }

  cancel(): void {
    this.isCancelled = true
    this.#cancelled.resolve()
    this.#more.resolve()
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    while (!this.isCancelled) {
      if (this.#parts.length > 0) yield this.#parts.shift()!
      else if (this.index !== undefined) return
      else {
        this.#more = deferred()
        await this.#more.promise
      }
    }
    throw new Error(`the transfer from ${this.provider.name} was cancelled`)
  }
}

/** See `Copy`. */
interface SnapshotProvider {
  readonly name: string
  readonly machine: Machine
  readonly state: unknown
  snapshot(isReaderUpgraded: boolean): StateSnapshot & { readonly index: number }
}

/** Sends snapshots, and the other direct messages of replicated states. */
export class SnapshotSender {
  /** Rises while transfers advance. */
  progress = 0
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  /** By receiver and name: the number of the transfer that is under way. */
  readonly #transfers = new Map<string, number>()

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  get isSending(): boolean {
    return this.#transfers.size > 0
  }

  /** Sends the copy as it is now. @param features  those of the receiver */
  async send(to: string, copy: SnapshotProvider, transfer: number, features: number): Promise<void> {
    const { name, machine, state } = copy
    const key = `${to} ${name}`
    const { payloadBytesMax } = this.#channel
    const isWanted = (): boolean => this.#transfers.get(key) === transfer
    this.#transfers.set(key, transfer)
    try {
      const { index, chunks, isExtended } = copy.snapshot(hasFeature({ features }, MACHINES))
      if (!hasFeature({ features }, isExtended ? MACHINES : (machine.extension?.neededByState(state) ?? 0)))
        return this.tell(to, [
          'failed',
          name,
          transfer,
          'the state needs a later release of tutti: upgrade this member',
        ])
      const encode = (part: Uint8Array | null): Uint8Array =>
        pack(['part', name, transfer, part, index] satisfies ToOne)
      await sendChunks(chunks, {
        payloadBytesMax,
        encode,
        end: encode(null),
        isWanted,
        send: message => this.#step(this.#channel.tell(to, message, CONTROL)),
        nextTurn: () => this.#step(this.#context.nextTurn()),
      })
    } catch (error) {
      this.#context.reporter.listenerFailed(error)
      const room = payloadBytesMax - pack(['failed', name, transfer, '']).length
      // A character takes up to three bytes, and a longer text a longer length.
      this.tell(to, ['failed', name, transfer, messageOf(error).slice(0, Math.max(0, room >> 2))])
    } finally {
      if (isWanted()) this.#transfers.delete(key)
    }
  }

  cancel(to: string, name: string): void {
    this.#transfers.delete(`${to} ${name}`)
  }

  cancelAll(): void {
    this.#transfers.clear()
  }

  tell(to: string, message: ToOne): void {
    this.#channel
      .tell(to, pack(message), CONTROL)
      .catch(error => isGone(error) || this.#context.reporter.warn(error.code, error.message))
  }

  #step<T>(step: Promise<T>): Promise<T> {
    this.progress++
    return step
  }
}
