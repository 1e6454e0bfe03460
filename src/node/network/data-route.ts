import type { Socket } from 'node:dgram'
import { attempt } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { hostOf, type InterfaceAddress, interfaceAddresses, isLoopback } from '../addresses/interfaces.js'

/** On Windows, data stops looping back once the group's socket has not been empty for this long. */
const BACKLOG_MS_MAX = 100

/**
 * Keeps a member's data out of its own socket where no filter does, so that it cannot bury the packets of the others.
 * Data is multicast without loopback, and members on this host get copies. All other packets loop back, because
 * joiners and observers on this host need them.
 */
export class DataRoute {
  readonly #socket: Socket
  readonly #at: InterfaceAddress
  readonly #group: readonly Endpoint[]
  /** Windows applies the option at the receiver, where it would also shut out the other processes of the host. */
  readonly #alwaysLoops = process.platform === 'win32'
  #loops = true
  /** Undefined: data loops back too. */
  #members: readonly Endpoint[] | undefined
  #targets: readonly Endpoint[] = []

  constructor(socket: Socket, at: InterfaceAddress, group: readonly Endpoint[]) {
    this.#socket = socket
    this.#at = at
    this.#group = group
  }

  /** @param members  without this one  @param takesCopies  see `NetworkPort.reach` */
  setMembers(members: readonly Endpoint[], takesCopies: boolean): void {
    const own = new Set([this.#at, ...(attempt(interfaceAddresses) ?? [])].map(({ address }) => address))
    const here = members.filter(({ address }) => own.has(hostOf(address)) || isLoopback(address))
    const mayCopy = here.every(({ address }) => takesCopies && hostOf(address) === this.#at.address)
    this.#members = mayCopy ? members : undefined
    if (here.length === members.length) this.#targets = here
    else this.#targets = this.#alwaysLoops ? this.#group : [...this.#group, ...here]
  }

  /** Sets the socket up for a multicast, and returns its destinations. */
  prepare(isData: boolean, backlogMs: number): readonly Endpoint[] {
    if (!isData || this.#members === undefined) {
      this.#setLoopback(true)
      return this.#group
    }
    if (this.#alwaysLoops) return backlogMs > BACKLOG_MS_MAX ? this.#members : this.#targets
    if (this.#targets[0] === this.#group[0]) this.#setLoopback(false)
    return this.#targets
  }

  #setLoopback(loops: boolean): void {
    if (loops === this.#loops) return
    // This fails only on a closed or defunct socket, and then the send reports it.
    attempt(() => this.#socket.setMulticastLoopback(loops))
    this.#loops = loops
  }
}
