import type { Endpoint } from '../../base/types.js'
import { PACKET_BYTES_MIN } from '../../wire/limits.js'
import { SEAL_BYTES } from '../../wire/sealed.js'
import { remedies } from '../network/remedies.js'
import type { UdpNetworkOptions } from '../network/udp-options.js'
import { deviceOf, familyOf, type InterfaceAddress } from './interfaces.js'

const PACKET_BYTES = 1400

/** Reads the MTU towards these hosts, or (undefined) towards the interface's network. */
type ReadMtu = (hosts: readonly string[] | undefined) => number | undefined

/** The size of a port's packets: what its options ask for, or less while the MTU is smaller. */
export class PacketSize {
  bytes: number
  readonly #options: UdpNetworkOptions
  readonly #at: InterfaceAddress
  readonly #read: ReadMtu
  /** The last MTU that the system has reported. */
  #mtu: number | undefined

  constructor(options: UdpNetworkOptions, at: InterfaceAddress, read: ReadMtu) {
    this.#options = options
    this.#at = at
    this.#read = read
    this.bytes = this.#measure(options.peers)
  }

  /**
   * Reads the MTU again, and returns whether the size has changed.
   * @param targets  undefined: the port uses multicast
   */
  follow(targets: readonly Endpoint[] | undefined): boolean {
    const before = this.bytes
    this.bytes = this.#measure(targets)
    if (this.bytes < before)
      this.#options.warn?.(
        `The MTU on ${deviceOf(this.#at)} has fallen to ${this.#mtu}. This member asks the group for packets of ${this.bytes} bytes.`,
      )
    return this.bytes !== before
  }

  /** What to do if the system refuses a packet as too large. */
  get remedy(): string {
    const device = deviceOf(this.#at)
    if (this.#mtu === undefined)
      return `It is too large for ${device}: set \`packetBytes\` to the MTU minus ${this.#headerBytes}, and check ${remedies().showInterface(device)}.`
    return `It is too large for ${device}, whose MTU is ${this.#mtu}: set \`packetBytes\` to ${this.#mtu - this.#headerBytes} or less, or raise the MTU.`
  }

  /** Size of the IP and UDP headers. */
  get #headerBytes(): number {
    return this.#at.family === 6 ? 48 : 28
  }

  #measure(targets: readonly Endpoint[] | undefined): number {
    const { packetBytes = PACKET_BYTES, isSealed, isObserver } = this.#options
    const hosts = targets?.map(({ address }) => address).filter(host => familyOf(host) === this.#at.family)
    this.#mtu = this.#read(hosts) ?? this.#mtu
    // An observer's requests have a fixed size, and a port would cut one that exceeds its packets like a train.
    if (this.#mtu === undefined || isObserver) return packetBytes
    // The protocol has no smaller packets, so the system sends these in fragments.
    const bytesMin = PACKET_BYTES_MIN + (isSealed ? SEAL_BYTES : 0)
    return Math.min(packetBytes, Math.max(bytesMin, this.#mtu - this.#headerBytes))
  }
}
