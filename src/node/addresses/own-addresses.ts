import { attempt } from '../../base/errors.js'
import { canonical, hostOf, interfaceAddresses, isLoopback } from './interfaces.js'
import { readIPv6Table } from './ipv6-table.js'

/** A listing takes about 0.1 ms, which is too long for each datagram. */
const LISTING_MS = 10
/** The members of a host leave a lost address within seconds, and until then their datagrams may come from it. */
const FORMER_MS = 10_000

/** The addresses of this host, which can change at any moment. */
export class OwnAddresses {
  #current = new Set<string>()
  #listedAtMs = Number.NEGATIVE_INFINITY
  /** By address: when a listing first lacked it. */
  readonly #lostAtMs = new Map<string, number>()

  constructor() {
    this.#list()
  }

  /** Whether the system keeps a datagram to this address on the host. */
  has(address: string): boolean {
    if (address.startsWith('127.')) return true
    if (performance.now() >= this.#listedAtMs + LISTING_MS) this.#list()
    return this.#current.has(hostOf(address)) || address === '::1'
  }

  /** Whether the host has lately lost the address, or the carrier of its link. */
  hasLost(address: string): boolean {
    return this.#lostAtMs.has(hostOf(address))
  }

  /** Whether the address is not this host's and has not been lately. It lists the addresses again, so it is slow. */
  isForeign(address: string): boolean {
    this.#list()
    const host = hostOf(canonical(address))
    return !isLoopback(host) && !this.#current.has(host) && !this.hasLost(host)
  }

  #list(): void {
    const nowMs = performance.now()
    this.#listedAtMs = nowMs
    // Listing fails while the process has no free file descriptor.
    const listed = attempt(interfaceAddresses)
    if (listed === undefined) return
    const current = new Set(listed.map(({ address }) => address))
    // Node omits the addresses of a link without a carrier, and lists those that Linux does not deliver to yet.
    for (const { address, state } of readIPv6Table()) {
      if (state === 'usable') current.add(canonical(address))
      else current.delete(canonical(address))
    }
    for (const address of this.#current.difference(current)) this.#lostAtMs.set(address, nowMs)
    for (const [address, atMs] of this.#lostAtMs) if (nowMs > atMs + FORMER_MS) this.#lostAtMs.delete(address)
    this.#current = current
  }
}
