import { PatternTree, TOPIC_PATTERNS } from '../../base/pattern-tree.js'
import { clause } from '../../base/prose.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { distance } from '../../wire/seqno.js'
import { FOR_RESPONDER } from '../requests/messages.js'
import { RequestRoute } from '../requests/route.js'
import type { Requests } from '../requests/service.js'
import type { RequestTallies, RequestTally } from '../requests/tally.js'
import { type Callee, RequestTarget } from '../requests/target.js'
import { Announcers } from './announcers.js'
import type { SendNotice } from './messages.js'

/** The cache of routes is cleared when it reaches this many topics. */
const TOPICS_MAX = 65_536

const NO_ROUTE = new RequestRoute([])

/** So many responders are remembered after their members have dropped out, for the errors of later requests. */
const LOST_MAX = 64

const bitsOf = ({ incarnation }: Pick<Member, 'incarnation'>): number => Number.parseInt(incarnation.slice(0, 6), 16)

/** If all callers began with the same responder, short-lived ones would use no other. So each has its own order. */
function firstTurnOf(responder: Member, caller: Pick<Member, 'incarnation'>): number {
  // Without the mixing, three responders would get the shares 2:1:1.
  const spread = Math.imul(bitsOf(responder) ^ bitsOf(caller), 0x9e3779b1)
  return -(Math.imul(spread ^ (spread >>> 15), 0x85ebca6b) >>> 8)
}

/** A responder of any member, including this one. */
class Listing extends RequestTarget {
  readonly bus: string
  readonly pattern: string
  readonly #tallies: RequestTallies
  #tally: RequestTally | undefined
  #isListed = true

  constructor(callee: Callee, id: number, bus: string, pattern: string, tallies: RequestTallies) {
    super(callee, FOR_RESPONDER, id)
    this.bus = bus
    this.pattern = pattern
    this.#tallies = tallies
  }

  get tally(): RequestTally {
    if (this.#tally !== undefined) return this.#tally
    const tally = this.#tallies.of(this.bus, this.pattern)
    if (!this.#isListed) return tally
    tally.responders++
    this.#tally = tally
    return tally
  }

  onRemoved(): void {
    this.#isListed = false
    if (this.#tally !== undefined) this.#tally.responders--
    this.#tally = undefined
  }
}

/** The responders on one bus, and the routes that have been found among them. */
class BusRoutes {
  readonly patterns = new PatternTree<Listing>(TOPIC_PATTERNS)
  /** Only the topics whose responders have been collected. */
  readonly byTopic = new Map<string, RequestRoute>()
  /** Topics with the same responders share a route, and so their queue. */
  readonly byListings = new Map<string, RequestRoute>()

  forgetRoutes(): void {
    this.byTopic.clear()
    this.byListings.clear()
  }
}

/** The responders of the members that a caller watches, and the route of each topic. */
export class ResponderDirectory {
  readonly #context: MemberContext
  readonly #requests: Requests
  readonly #announcers: Announcers
  /** By incarnation, and then by id. */
  readonly #listings = new Map<string, Map<number, Listing>>()
  /** By name of the bus. It is empty until this member's first request. */
  readonly #buses = new Map<string, BusRoutes>()
  /** The last responders that were open when their members dropped out. */
  #lost: Listing[] = []

  constructor(context: MemberContext, requests: Requests, tell: SendNotice) {
    this.#context = context
    this.#requests = requests
    this.#announcers = new Announcers(context, tell, this.#onAnnouncersChanged)
  }

  /** @param isInHurry  the request cannot wait until the responders have been collected */
  routeOf(bus: string, topic: string, isInHurry: boolean): RequestRoute {
    const routes = this.#routesOf(bus)
    const known = routes.byTopic.get(topic)
    if (known !== undefined) return known
    if (!this.#announcers.collect(bus, topic)) return isInHurry ? this.#findRoute(routes, topic) : NO_ROUTE
    if (routes.byTopic.size >= TOPICS_MAX) routes.byTopic.clear()
    const route = this.#findRoute(routes, topic)
    routes.byTopic.set(topic, route)
    return route
  }

  /** Says why a topic has no responder, if a member is known to be the cause. */
  explainAbsence(bus: string, topic: string): string | undefined {
    const silent = this.#announcers.unlisted(bus, topic).flatMap(each => this.#context.member(each)?.name ?? [])
    if (silent.length > 0) return `${clause(silent, 'has a responder but does', 'have responders but do')} not answer`
    const lost = new PatternTree<string>(TOPIC_PATTERNS)
    for (const listing of this.#lost) if (listing.bus === bus) lost.add(listing.pattern, listing.callee.member.name)
    const names = [...new Set(lost.match(topic))]
    if (names.length === 0) return undefined
    return `${clause(names, 'had a responder, but has', 'had responders, but have')} dropped out of the group`
  }

  /** See `Announcers.areArriving`. */
  get mayBeIncomplete(): boolean {
    return this.#announcers.areArriving
  }

  onEntered(): void {
    this.#announcers.onEntered()
  }

  onAnnounced(incarnation: string, prefixes: readonly number[]): void {
    this.#announcers.onAnnounced(incarnation, prefixes)
  }

  onOpen(member: Member, id: number, bus: string, pattern: string): void {
    const { outgoing, tallies } = this.#requests
    const listings = this.#listings.get(member.incarnation) ?? new Map<number, Listing>()
    if (listings.has(id)) return
    const listing = new Listing(outgoing.calleeOf(member), id, bus, pattern, tallies)
    listing.turn = firstTurnOf(member, this.#context.engine.self)
    this.#lost = this.#lost.filter(lost => lost.bus !== bus || lost.pattern !== pattern)
    const routes = this.#routesOf(bus)
    this.#listings.set(member.incarnation, listings.set(id, listing))
    routes.patterns.add(pattern, listing)
    routes.forgetRoutes()
    outgoing.backlog.onRoutesChanged()
  }

  onListed({ incarnation }: Member): void {
    this.#announcers.onListed(incarnation)
  }

  /** Sends the requests elsewhere that have crossed the notice, as a client of HTTP/2 does after GOAWAY. */
  onClose({ incarnation }: Member, id: number, lastRequest: number | null): void {
    const listing = this.#listings.get(incarnation)?.get(id)
    if (listing === undefined) return
    this.#remove(listing)
    for (const [number, request] of listing.callee.open)
      if (request.target === listing && (lastRequest === null || distance(number, lastRequest) > 0)) request.onRefused()
  }

  /** That responder has refused a request, or cannot be reached. */
  forget({ callee, address }: RequestTarget): void {
    const listing = this.#listings.get(callee.member.incarnation)?.get(address)
    if (listing !== undefined) this.#remove(listing)
  }

  /** Forgets the members that do not pass the test. */
  keep(isKept: (incarnation: string) => boolean): void {
    this.#announcers.keep(isKept)
    for (const [incarnation, listings] of this.#listings) {
      if (isKept(incarnation)) continue
      this.#lost = [...this.#lost, ...listings.values()].slice(-LOST_MAX)
      for (const listing of listings.values()) this.#remove(listing)
      this.#listings.delete(incarnation)
    }
  }

  #routesOf(bus: string): BusRoutes {
    let routes = this.#buses.get(bus)
    if (routes === undefined) {
      routes = new BusRoutes()
      this.#buses.set(bus, routes)
    }
    return routes
  }

  #remove(listing: Listing): void {
    const routes = this.#routesOf(listing.bus)
    this.#listings.get(listing.callee.member.incarnation)!.delete(listing.address)
    listing.onRemoved()
    routes.patterns.delete(listing.pattern, listing)
    routes.forgetRoutes()
    this.#requests.outgoing.backlog.onRoutesChanged()
  }

  #findRoute(routes: BusRoutes, topic: string): RequestRoute {
    const listings = routes.patterns.match(topic)
    const key = listings.map(({ callee, address }) => `${callee.member.incarnation}:${address}`).join()
    return routes.byListings.getOrInsertComputed(key, () => new RequestRoute(listings))
  }

  readonly #onAnnouncersChanged = (): void => {
    if (this.#buses.size === 0) return
    for (const routes of this.#buses.values()) routes.byTopic.clear()
    this.#requests.outgoing.backlog.onRoutesChanged()
  }
}
