import type { ListenerRun } from './limit.js'
import { LinkedList } from './linked-list.js'
import type { OutgoingRequest } from './outgoing-request.js'
import type { RequestRoute } from './route.js'

/** Shares of the callers' patience. The oldest request is passed over once it has waited for the first. */
const NEWEST_FIRST_AFTER = 0.25
/** Callers that await each reply never let the queue run empty. So an overload also ends if a request outlasts this. */
const OVERLOAD_ENDS_AFTER = 3

/** The requests that wait until a target of their route has room, in the order of the calls. */
export class RequestQueue extends LinkedList<OutgoingRequest> {
  readonly route: RequestRoute
  readonly run: ListenerRun | undefined
  /** The application has been told that these requests wait. */
  isReported = false
  /** During an overload: the time after which the callers give up. */
  patienceMs: number | undefined
  readonly #onEmpty: (queue: RequestQueue) => void

  constructor(route: RequestRoute, run: ListenerRun | undefined, onEmpty: (queue: RequestQueue) => void) {
    super()
    this.route = route
    this.run = run
    this.#onEmpty = onEmpty
  }

  /**
   * Returns the request that gets the next free place. Under overload that is the newest, because the oldest has too
   * little time left for a reply. A request without a timeout passes no earlier one, and is sent once it is the oldest.
   */
  chooseNext(clock: { now(): number }): OutgoingRequest | undefined {
    const { oldest, newest, patienceMs } = this
    if (patienceMs === undefined || !oldest?.hasTimeout || !newest!.hasTimeout) return oldest
    const waitedMs = clock.now() - oldest.calledAtMs
    if (waitedMs > OVERLOAD_ENDS_AFTER * patienceMs) this.patienceMs = undefined
    else if (waitedMs > NEWEST_FIRST_AFTER * patienceMs) return newest
    return oldest
  }

  onOverload(patienceMs: number): void {
    // Requests without a responder share a queue, whatever their topics.
    if (this.route.targets.length > 0) this.patienceMs = patienceMs
  }

  /** The requests that were called before the one with that position. */
  before(position: number): OutgoingRequest[] {
    return this.listWhile(request => request.position < position)
  }

  override delete(request: OutgoingRequest): void {
    super.delete(request)
    if (this.oldest === undefined) this.#onEmpty(this)
  }
}
