import { connect } from './lan.js'
import type { Namespace } from './namespace.js'

const NETWORK = '172.17.0'
const TABLE = 'ip gateway'

/**
 * A private network behind a host of a `Lan`, like a Docker bridge or the inside of a home router. Every such network
 * has the same addresses: the gateway is 172.17.0.1 on docker0, and its first host 172.17.0.2.
 */
export class PrivateNetwork {
  readonly #gateway: Namespace
  #hosts = 0
  #zone = 0

  constructor(gateway: Namespace) {
    this.#gateway = gateway
    gateway.sh('ip link add docker0 up type bridge', `ip address add ${NETWORK}.1/16 dev docker0`)
  }

  plug(host: Namespace): void {
    const number = 2 + this.#hosts++
    connect(this.#gateway, 'docker0', `inner${number}`, host)
    host.sh(
      'ethtool -K eth0 tx-udp-segmentation off',
      'ip link set eth0 up',
      `ip address add ${NETWORK}.${number}/16 dev eth0`,
      `ip route add default via ${NETWORK}.1`,
    )
  }

  /**
   * Lets the hosts reach the LAN under the gateway's address.
   * @param ports  'kept' where they are free, as by Docker; or 'random' for each destination, as by a cloud's gateway
   */
  masquerade(ports: 'kept' | 'random'): void {
    this.#gateway.sh('sysctl -qw net.ipv4.ip_forward=1')
    this.#gateway.nft(
      `add table ${TABLE}`,
      `add chain ${TABLE} out { type nat hook postrouting priority srcnat; }`,
      `add rule ${TABLE} out ip saddr ${NETWORK}.0/16 oifname eth0 masquerade${ports === 'random' ? ' fully-random' : ''}`,
    )
  }

  /** The gateway forgets all flows, as after a restart. Linux finds a flow only in the zone in which it began. */
  forgetPorts(): void {
    this.#gateway.nft(
      `add chain ${TABLE} zone { type filter hook prerouting priority raw; }`,
      `flush chain ${TABLE} zone`,
      `add rule ${TABLE} zone ct zone set ${++this.#zone}`,
    )
  }
}
