/** The addresses of the simulated hosts. A host gets one when it first needs it. */
export class HostAddresses {
  readonly #byHost = new Map<string, string>()
  /** By address: the host that has moved away from it, and that a router still takes for its owner. */
  readonly #former = new Map<string, string>()
  #count = 0

  of(host: string): string {
    return this.#byHost.get(host) ?? this.assign(host)
  }

  /** @param address  by default one that no host has had */
  assign(host: string, address = this.#unused()): string {
    this.#count++
    this.#byHost.set(host, address)
    return address
  }

  /** Gives the host an unused address. The old one still leads to the host, but to none of its processes. */
  move(host: string): void {
    this.#former.set(this.of(host), host)
    this.assign(host)
  }

  /** Takes the address from the host, so that nothing answers there. Returns it. */
  release(host: string): string {
    const address = this.of(host)
    this.#byHost.delete(host)
    return address
  }

  hostAt(address: string): string | undefined {
    for (const [host, each] of this.#byHost) if (each === address) return host
    return this.#former.get(address)
  }

  #unused(): string {
    const n = this.#count + 1
    return `10.0.${n >> 8}.${n & 255}`
  }
}
