import type { HostAddresses } from './host-addresses.js'

/** The records of the name from a certain time on: by host, its address. */
interface Zone {
  readonly sinceMs: number
  readonly records: ReadonlyMap<string, string>
}

/** The name that simulated members have in `peers`. Like a headless service, it lists the addresses of some hosts. */
export class SimDns {
  /** How far the answers lag behind the records, unless a host has a lag of its own. */
  lagMs = 0
  readonly #clock: { readonly nowMs: number }
  readonly #addresses: HostAddresses
  readonly #zones: Zone[] = [{ sinceMs: 0, records: new Map() }]
  readonly #lagsMs = new Map<string, number>()
  readonly #fixed = new Map<string, readonly string[]>()
  #stuckSinceMs = Infinity

  constructor(clock: { readonly nowMs: number }, addresses: HostAddresses) {
    this.#clock = clock
    this.#addresses = addresses
  }

  /** Adds the current address of a host. */
  list(host: string): void {
    this.#change(records => records.set(host, this.#addresses.of(host)))
  }

  unlist(host: string): void {
    this.#change(records => records.delete(host))
  }

  onMoved(host: string): void {
    if (this.#zones.at(-1)!.records.has(host)) this.list(host)
  }

  /** Sets the lag of the cache on one host. */
  setLag(host: string, ms: number): void {
    this.#lagsMs.set(host, ms)
  }

  /** Gives a host the current addresses of other hosts in place of the name. Returns a function that undoes that. */
  fix(host: string, peers: readonly string[]): () => void {
    this.#fixed.set(
      host,
      peers.map(peer => this.#addresses.of(peer)),
    )
    return () => void this.#fixed.delete(host)
  }

  /** Keeps later changes from all answers. Returns a function that ends that. */
  stick(): () => void {
    this.#stuckSinceMs = this.#clock.nowMs
    return () => {
      this.#stuckSinceMs = Infinity
    }
  }

  /** The addresses that a host finds now. */
  lookUp(host: string): readonly string[] {
    const lagMs = this.#lagsMs.get(host) ?? this.lagMs
    const asOfMs = Math.max(0, Math.min(this.#clock.nowMs - lagMs, this.#stuckSinceMs))
    const { records } = this.#zones.findLast(({ sinceMs }) => sinceMs <= asOfMs)!
    return this.#fixed.get(host) ?? [...new Set(records.values())]
  }

  #change(edit: (records: Map<string, string>) => void): void {
    const records = new Map(this.#zones.at(-1)!.records)
    edit(records)
    this.#zones.push({ sinceMs: this.#clock.nowMs, records })
  }
}
