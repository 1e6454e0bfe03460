import { INSPECT, type Inspect, print } from '../../base/inspect.js'
import type { Member } from '../../base/types.js'

/** Bytes that another member has sent. The application can keep them. */
export class ReceivedBytes {
  readonly from: Member
  readonly data: Buffer

  /** @internal */
  constructor(from: Member, data: Buffer) {
    this.from = from
    this.data = data
  }

  /** The data as UTF-8 text. Malformed sequences become U+FFFD. */
  text(): string {
    return this.data.toString()
  }

  /** The data parsed as JSON. Throws a SyntaxError if it is malformed. */
  json<T = unknown>(): T {
    return JSON.parse(this.text())
  }

  [INSPECT](depth: number, options: object, inspect: Inspect): string {
    return print(this.constructor.name, { from: this.from.name, data: this.data }, depth, options, inspect)
  }
}

/** The reply of another member to `ask`. */
export class Reply extends ReceivedBytes {}

/** Ends a request at the member that answers it. */
export interface RequestEnding {
  reply(data: Uint8Array | string): void
  onFailed(error: unknown): void
}

/** A request that another member has sent with `ask`. It waits for `reply`. */
export class Request extends ReceivedBytes {
  #ending: RequestEnding | null

  /** @internal */
  constructor(from: Member, data: Buffer, ending: RequestEnding) {
    super(from, data)
    this.#ending = ending
  }

  /**
   * Sends the reply, now or later. Only the first reply counts. It is dropped if the other member has left the group or
   * no longer waits. If the reply is too large, the other member gets an error.
   */
  reply(data: Uint8Array | string): void {
    this.#ending?.reply(data)
    this.#ending = null
  }

  /** @internal A listener threw an error, which the other member receives. */
  fail(error: unknown): void {
    this.#ending?.onFailed(error)
    this.#ending = null
  }
}
