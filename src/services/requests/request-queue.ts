import type { ListenerRun } from './limit.js'
import type { OutgoingRequest } from './outgoing-request.js'
import type { RequestRoute } from './route.js'

/** The requests that wait until a target of their route has room, in the order of the calls. It is never empty. */
export class RequestQueue {
  readonly route: RequestRoute
  readonly run: ListenerRun | undefined
  /** The application has been told that these requests wait. */
  isReported = false
  readonly requests = new Set<OutgoingRequest>()
  /** Kept, because a new iterator would have to skip the places of all deleted entries. */
  readonly #cursor = this.requests.values()
  readonly #onEmpty: (queue: RequestQueue) => void

  constructor(route: RequestRoute, run: ListenerRun | undefined, onEmpty: (queue: RequestQueue) => void) {
    this.route = route
    this.run = run
    this.#onEmpty = onEmpty
  }

  shift(): OutgoingRequest {
    const request = this.#cursor.next().value!
    this.delete(request)
    return request
  }

  delete(request: OutgoingRequest): void {
    this.requests.delete(request)
    if (this.requests.size === 0) this.#onEmpty(this)
  }
}
