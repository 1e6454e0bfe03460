import { type InterfaceAddress, interfaceAddresses, isHostOnly, isLinkLocal } from './interfaces.js'

/** A host with both IP versions often has its IPv6 address some seconds before DHCP answers. */
const DHCP_SECONDS = 10

/** The addresses by which a multicast probably reaches other hosts. */
const outwardAddresses = (): InterfaceAddress[] =>
  interfaceAddresses().filter(at => at.isMulticast && !isHostOnly(at) && !isLinkLocal(at))

/** The interface to other hosts, if they can be reached only by IPv6. */
export function ipv6OnlyInterface(): string | undefined {
  const outward = outwardAddresses()
  return outward.every(({ family }) => family === 6) ? outward[0]?.name : undefined
}

/**
 * Tells a port that uses IPv4 by default, once, that its host is on a LAN with only IPv6. The port must not switch: it
 * would lose the containers of its host, and the members that already run with IPv4.
 */
export class IPv6Watch {
  readonly #wanted: string | undefined
  readonly #report: (name: string) => void
  /** What the host has when the port opens is reported at once, because a command may not run for long. */
  #secondsLeft = 0
  #isOver = false

  /** @param wanted  the option `interface` */
  constructor(wanted: string | undefined, report: (name: string) => void) {
    this.#wanted = wanted
    this.#report = report
  }

  /** To be called when the port opens, and then once a second. */
  tick(): void {
    if (this.#isOver) return
    const outward = outwardAddresses()
    // If the host loses its IPv4 address later, its LAN still has IPv4.
    this.#isOver = outward.some(({ family }) => family === 4)
    const at = outward.find(({ name }) => this.#wanted === undefined || name === this.#wanted)
    if (this.#isOver || at === undefined) this.#secondsLeft = DHCP_SECONDS
    else if (this.#secondsLeft-- === 0) {
      this.#isOver = true
      this.#report(at.name)
    }
  }
}
