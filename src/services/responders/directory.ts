import { PatternTree, TOPIC_PATTERNS } from '../../base/pattern-tree.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { distance } from '../../wire/seqno.js'
import { FOR_RESPONDER } from '../requests/messages.js'
import type { OutgoingRequests } from '../requests/outgoing.js'
import { RequestRoute, RequestTarget } from '../requests/route.js'
import type { SendNotice } from './messages.js'

/** How long a caller collects responders before its first request goes out, so that a first burst is spread out. */
export const COLLECT_MS = 100
/** The cache of routes is cleared when it reaches this many topics. */
const TOPICS_MAX = 65_536

const NO_ROUTE = new RequestRoute([])

/** A responder of any member, including this one. */
class Listing extends RequestTarget {
  readonly bus: string
  readonly pattern: string

  constructor(callee: RequestTarget['callee'], id: number, bus: string, pattern: string) {
    super(callee, FOR_RESPONDER, id)
    this.bus = bus
    this.pattern = pattern
  }
}

/** A member that has announced responders. */
interface Announcer {
  state: 'unwatched' | 'watched' | 'listed'
  /** By id. */
  readonly listings: Map<number, Listing>
}

/** The responders on one bus, and the routes that have been found among them. */
class BusRoutes {
  readonly patterns = new PatternTree<Listing>(TOPIC_PATTERNS)
  readonly byTopic = new Map<string, RequestRoute>()
  /** Topics with the same responders share a route, and so their turns and their queue. */
  readonly byListings = new Map<string, RequestRoute>()

  forgetRoutes(): void {
    this.byTopic.clear()
    this.byListings.clear()
  }
}

/** What a caller knows of the responders. Until its first request, a member only notes who has announced any. */
export class ResponderDirectory {
  readonly #context: MemberContext
  readonly #outgoing: OutgoingRequests
  readonly #tell: SendNotice
  /** By incarnation. */
  readonly #announcers = new Map<string, Announcer>()
  /** By name of the bus. */
  readonly #buses = new Map<string, BusRoutes>()
  #phase: 'unused' | 'collecting' | 'ready' = 'unused'
  /** When this member got the first view of its stint. The announcements follow that view. */
  #enteredAtMs = Number.POSITIVE_INFINITY

  constructor(context: MemberContext, outgoing: OutgoingRequests, tell: SendNotice) {
    this.#context = context
    this.#outgoing = outgoing
    this.#tell = tell
  }

  /** This member is about to make a request. */
  use(): void {
    if (this.#phase === 'unused') this.#collect()
  }

  /** @param isInHurry  the request cannot wait until the responders have been collected */
  routeOf(bus: string, topic: string, isInHurry: boolean): RequestRoute {
    const routes = this.#phase === 'ready' || isInHurry ? this.#buses.get(bus) : undefined
    if (routes === undefined) return NO_ROUTE
    return routes.byTopic.get(topic) ?? this.#findRoute(routes, topic)
  }

  onEntered(): void {
    this.#enteredAtMs = this.#context.clock.now()
    if (this.#phase !== 'unused') this.#collect()
  }

  onAnnounced(incarnation: string): void {
    const announcer = this.#announcerOf(incarnation)
    if (this.#phase !== 'unused') this.#watch(incarnation, announcer)
  }

  onOpen(member: Member, id: number, bus: string, pattern: string): void {
    const { listings } = this.#announcerOf(member.incarnation)
    if (listings.has(id)) return
    const listing = new Listing(this.#outgoing.calleeOf(member), id, bus, pattern)
    const routes = this.#buses.get(bus) ?? new BusRoutes()
    listings.set(id, listing)
    this.#buses.set(bus, routes)
    routes.patterns.add(pattern, listing)
    routes.forgetRoutes()
    this.#outgoing.onRoutesChanged()
  }

  onListed({ incarnation }: Member): void {
    this.#announcerOf(incarnation).state = 'listed'
    this.#finishIfCollected()
  }

  /** Sends the requests elsewhere that have crossed the notice, as a client of HTTP/2 does after GOAWAY. */
  onClose({ incarnation }: Member, id: number, lastRequest: number | null): void {
    const listing = this.#announcers.get(incarnation)?.listings.get(id)
    if (listing === undefined) return
    this.#remove(listing)
    for (const [number, request] of listing.callee.open)
      if (request.target === listing && (lastRequest === null || distance(number, lastRequest) > 0)) request.onRefused()
  }

  /** That responder has refused a request, or cannot be reached. */
  forget({ callee, address }: RequestTarget): void {
    const listing = this.#announcers.get(callee.member.incarnation)?.listings.get(address)
    if (listing !== undefined) this.#remove(listing)
  }

  /** Forgets the members that do not pass the test. */
  keep(isKept: (incarnation: string) => boolean): void {
    for (const [incarnation, { listings }] of this.#announcers) {
      if (isKept(incarnation)) continue
      for (const listing of listings.values()) this.#remove(listing)
      this.#announcers.delete(incarnation)
    }
  }

  #announcerOf(incarnation: string): Announcer {
    const announcer = this.#announcers.get(incarnation) ?? { state: 'unwatched', listings: new Map() }
    this.#announcers.set(incarnation, announcer)
    return announcer
  }

  #watch(incarnation: string, announcer: Announcer): void {
    if (announcer.state !== 'unwatched') return
    announcer.state = 'watched'
    this.#tell(incarnation, ['watch'])
  }

  #remove(listing: Listing): void {
    const routes = this.#buses.get(listing.bus)!
    this.#announcers.get(listing.callee.member.incarnation)!.listings.delete(listing.address)
    routes.patterns.delete(listing.pattern, listing)
    routes.forgetRoutes()
    this.#outgoing.onRoutesChanged()
  }

  #findRoute(routes: BusRoutes, topic: string): RequestRoute {
    if (routes.byTopic.size >= TOPICS_MAX) routes.byTopic.clear()
    const listings = routes.patterns.match(topic)
    const key = listings.map(({ callee, address }) => `${callee.member.incarnation}:${address}`).join()
    const firstTurn = Number.parseInt(this.#context.engine.self.incarnation.slice(0, 6), 16)
    const route = routes.byListings.get(key) ?? new RequestRoute(listings, firstTurn)
    routes.byListings.set(key, route)
    routes.byTopic.set(topic, route)
    return route
  }

  #collect(): void {
    this.#phase = 'collecting'
    for (const [incarnation, announcer] of this.#announcers) this.#watch(incarnation, announcer)
    this.#context.driver.cancel(this.#finishCollecting)
    this.#context.driver.after(COLLECT_MS, this.#finishCollecting)
  }

  #finishIfCollected(): void {
    const hasHeardAll = this.#context.clock.now() >= this.#enteredAtMs + COLLECT_MS
    if (hasHeardAll && [...this.#announcers.values()].every(({ state }) => state === 'listed')) this.#finishCollecting()
  }

  readonly #finishCollecting = (): void => {
    if (this.#phase !== 'collecting') return
    this.#phase = 'ready'
    this.#outgoing.onRoutesChanged()
  }
}
