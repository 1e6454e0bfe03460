import type { NetworkPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { isSame } from '../../wire/endpoints.js'
import { encodeHello, GREETING, type Hello, TRIAL } from '../../wire/relayed.js'
import { type MemberRoute, SILENT_MS } from './member-route.js'
import type { RouteTable } from './route-table.js'

/** The least interval of greetings to one member. */
const REVIEW_MS = 50

/**
 * Finds out where each member is, and whether it can be reached directly: docs/internals/relay.md, "Testing paths".
 * Only clients begin tests, because a gateway lets nothing in before something has gone out.
 *
 *      client                                   other member
 *        | -- greeting: nonce a ----------------> |
 *        | <- greeting: echo a, nonce b --------- |    b only if it has yet to prove that place
 *        | -- greeting: echo b -----------------> |
 */
export class PathTests {
  readonly #routes: RouteTable
  readonly #network: NetworkPort
  readonly #onChange: () => void
  #reviewAtMs: number

  /**
   * @param fromMs  no test begins earlier
   * @param onChange  called when a member has another place, or its packets take another way
   */
  constructor(routes: RouteTable, network: NetworkPort, fromMs: number, onChange: () => void) {
    this.#routes = routes
    this.#network = network
    this.#reviewAtMs = fromMs
    this.#onChange = onChange
  }

  pauseUntil(atMs: number): void {
    this.#reviewAtMs = atMs
  }

  /** Sends the greetings and trials that are due. There is no timer: the packets of the engine drive them. */
  tick(nowMs: number): void {
    if (nowMs < this.#reviewAtMs) return
    this.#reviewAtMs = nowMs + REVIEW_MS
    const routes = this.#routes
    let hasChanged = false
    for (const route of routes.tested) {
      const wasRelayed = routes.isRelayed(route)
      if (routes.isClient && route.pollGreeting(nowMs)) this.#greet(route, route.place, route.nonceFor(route.place), 0)
      hasChanged ||= routes.isRelayed(route) !== wasRelayed
      this.#try(route, nowMs)
    }
    if (hasChanged) this.#onChange()
  }

  /** Returns false if the hello is not from a member of the view to this one. */
  receive({ kind, from, to, nonce, echo }: Hello, place: Endpoint, nowMs: number): boolean {
    const route = this.#routes.of(from)
    if (!route?.isTested || to !== this.#routes.tag) return false
    if (kind === TRIAL) this.#greet(route, place, 0, nonce)
    else if (echo === route.trialNonce) route.isOpen = true
    else this.#onGreeting(route, place, nonce, echo, nowMs)
    return true
  }

  #onGreeting(route: MemberRoute, place: Endpoint, nonce: number, echo: number, nowMs: number): void {
    const isNew = !isSame(place, route.place)
    // Only a client is ever somewhere else than the view says. As with a move, a late or forged packet must not divert
    // a member that is still at its place.
    if (isNew && (!route.isClient || (route.path === 'direct' && nowMs < route.heardAtMs + SILENT_MS))) return
    const isProven = !isNew && route.path === 'direct'
    const isAnswer = echo === route.nonceFor(place)
    if (nonce !== 0) this.#greet(route, place, isProven || isAnswer ? 0 : route.nonceFor(place), nonce)
    if (!isAnswer) return
    const isChange = isNew || this.#routes.isRelayed(route)
    route.onAnswered(place, isNew, nowMs)
    if (isChange) this.#onChange()
    this.#try(route, nowMs)
  }

  /** Tests whether a refused probe of a client would prove its death. */
  #try(route: MemberRoute, nowMs: number): void {
    if (!route.isClient || route.path !== 'direct' || !route.isTrialDue(nowMs)) return
    const trial = encodeHello({ kind: TRIAL, from: this.#routes.tag, to: route.tag, nonce: route.trialNonce, echo: 0 })
    if (this.#network.trialProbe?.(route.place, trial)) route.onTrialSent(nowMs)
  }

  #greet({ tag }: MemberRoute, place: Endpoint, nonce: number, echo: number): void {
    const greeting = encodeHello({ kind: GREETING, from: this.#routes.tag, to: tag, nonce, echo })
    this.#network.unicast(place, greeting, 0, greeting.length, greeting.length)
  }
}
