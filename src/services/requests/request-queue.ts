import type { ListenerRun } from './limit.js'
import type { OutgoingRequest } from './outgoing-request.js'
import type { RequestRoute } from './route.js'

/** The requests that wait until a target of their route has room, in the order of the calls. */
export class RequestQueue {
  readonly route: RequestRoute
  readonly run: ListenerRun | undefined
  /** The application has been told that these requests wait. */
  isReported = false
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
