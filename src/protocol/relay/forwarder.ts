import { sendToEach } from '../../base/network-decorator.js'
import type { NetworkPort } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { CONTROL, kindOf, lengthOf } from '../../wire/header.js'
import { ALL_CLIENTS, FROM_RELAY, memberOf, relabel } from '../../wire/relayed.js'
import type { Route } from './route.js'
import type { Routes } from './routes.js'

/** A client counts as relayed for this long after its last packet through this server. */
const RECENT_MS = 2_000

/** What a server may add to its own traffic. */
export interface RelayBudget {
  /** Returns whether that many packets of that size fit `bytesPerSecondMax` now, and charges them if they do. */
  admitRelayed(packets: number, packetBytes: number, nowMs: number): boolean
}

/**
 * Passes the packets of clients on to other clients. It never queues them. If the server's link is busy, it drops
 * their data, so that its own heartbeats pass and the senders slow down.
 */
export class Forwarder {
  /** What this server has passed on. Each copy counts. */
  bytes = 0
  readonly #network: NetworkPort
  readonly #budget: RelayBudget
  /** By sender: the places of all other clients. The port prepares its system call once for each list. */
  #fanOuts = new WeakMap<Route, readonly Endpoint[]>()
  readonly #forwardedAtMs = new WeakMap<Route, number>()

  constructor(network: NetworkPort, budget: RelayBudget) {
    this.#network = network
    this.#budget = budget
  }

  /** The clients, or their places, have changed. */
  onChange(): void {
    this.#fanOuts = new WeakMap()
  }

  hasServed(client: Route, nowMs: number): boolean {
    return nowMs < (this.#forwardedAtMs.get(client) ?? Number.NEGATIVE_INFINITY) + RECENT_MS
  }

  /** Returns why some packets of the train were dropped, if they were. */
  forward(train: Uint8Array, from: Route, routes: Routes, nowMs: number): 'view' | 'relay' | undefined {
    const tag = memberOf(train, 0)
    const to = routes.of(tag)
    if (tag !== ALL_CLIENTS && (!to?.isClient || !to.isTested || to === from)) return 'view'
    const places = to === undefined ? this.#fanOutOf(from, routes) : undefined
    const copies = places?.length ?? 1
    const length = this.#admit(train, copies, nowMs)
    this.#forwardedAtMs.set(from, nowMs)
    this.bytes += copies * length
    if (length === 0) return 'relay'
    relabel(train, FROM_RELAY, from.tag)
    if (places === undefined) this.#network.unicast(to!.place, train, 0, length, lengthOf(train, 0))
    else sendToEach(this.#network, places, train, 0, length, lengthOf(train, 0))
    return length < train.length ? 'relay' : undefined
  }

  /** Returns how many bytes of the train may leave. Control packets always do, or the clients would seem to be dead. */
  #admit(train: Uint8Array, copies: number, nowMs: number): number {
    if (kindOf(train, 0) === CONTROL) return train.length
    this.#network.watchSendQueue?.()
    if (this.#network.isSendQueueLong) return 0
    let end = 0
    while (end < train.length && this.#budget.admitRelayed(copies, lengthOf(train, end), nowMs))
      end += lengthOf(train, end)
    return end
  }

  #fanOutOf(from: Route, { clients }: Routes): readonly Endpoint[] {
    return this.#fanOuts.getOrInsertComputed(from, () => clients.filter(to => to !== from).map(to => to.place))
  }
}
