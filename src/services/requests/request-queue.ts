import type { ListenerRun } from './limit.js'
import type { OutgoingRequest } from './outgoing-request.js'
import type { RequestRoute } from './route.js'

/** The requests that wait until a target of their route has room, in the order of the calls. */
export class RequestQueue {
  readonly route: RequestRoute
  readonly run: ListenerRun | undefined
  /** The application has been told that these requests wait. */
  isReported = false
  #isOverloaded = false
  /** The ends of a doubly linked list. */
  #oldest: OutgoingRequest | undefined
  #newest: OutgoingRequest | undefined
  readonly #onEmpty: (queue: RequestQueue) => void

  constructor(route: RequestRoute, run: ListenerRun | undefined, onEmpty: (queue: RequestQueue) => void) {
    this.route = route
    this.run = run
    this.#onEmpty = onEmpty
  }

  get oldest(): OutgoingRequest | undefined {
    return this.#oldest
  }

  /** Whether a request that had to wait here has timed out since this queue formed. */
  get isOverloaded(): boolean {
    return this.#isOverloaded
  }

  /**
   * The request that gets the next free place. Under overload that is the newest, because the oldest has too little
   * time left for a reply. A request without a timeout passes no earlier one, and is sent once it is the oldest.
   */
  get next(): OutgoingRequest | undefined {
    return this.#isOverloaded && this.#oldest?.hasTimeout && this.#newest!.hasTimeout ? this.#newest : this.#oldest
  }

  onOverload(): void {
    // Requests without a responder share a queue, whatever their topics.
    this.#isOverloaded = this.route.targets.length > 0
  }

  /** The requests that were called before the one with that position. */
  before(position: number): OutgoingRequest[] {
    const requests = []
    for (let each = this.#oldest; each !== undefined && each.position < position; each = each.newer) requests.push(each)
    return requests
  }

  add(request: OutgoingRequest): void {
    request.older = this.#newest
    if (this.#newest === undefined) this.#oldest = request
    else this.#newest.newer = request
    this.#newest = request
  }

  delete(request: OutgoingRequest): void {
    const { older, newer } = request
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    request.older = request.newer = undefined
    if (this.#oldest === undefined) this.#onEmpty(this)
  }
}
