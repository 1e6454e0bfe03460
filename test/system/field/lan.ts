import { type Host, run } from './host.js'

export interface LanOptions {
  /** Whether the hosts have a default route. Default true. */
  readonly hasGateway?: boolean
}

const NETWORK = '10.77.0'
const GATEWAY = `${NETWORK}.254`

/** A switch with hosts. Host `i` has the address 10.77.0.i on eth0; the numbers begin with 1. */
export class Lan {
  readonly hosts: readonly Host[]
  /** The host that is the switch, with the bridge br0 and the port p1 for host 1. */
  readonly switch: Host
  readonly #options: LanOptions

  constructor(bridge: Host, hosts: readonly Host[], options: LanOptions = {}) {
    this.switch = bridge
    this.hosts = hosts
    this.#options = options
    bridge.sh(
      'ip link add br0 type bridge mcast_snooping 0',
      `ip address add ${GATEWAY}/24 dev br0`,
      'ip link set br0 up',
    )
    for (const [i, host] of hosts.entries()) this.plug(host, i + 1)
  }

  plug(host: Host, number: number): void {
    connect(this.switch, 'br0', `p${number}`, host)
    host.sh('ip link set eth0 up')
    this.setAddress(host, number)
  }

  /** Gives the host this address in place of its earlier one. */
  setAddress(host: Host, number: number): void {
    const { hasGateway = true } = this.#options
    host.sh(
      'ip -4 address flush dev eth0',
      `ip address add ${NETWORK}.${number}/24 dev eth0`,
      hasGateway ? `ip route replace default via ${GATEWAY}` : '',
    )
  }

  /** Takes the host off the network. Its interface stays up, as behind a broken switch. */
  cut(host: Host): void {
    this.switch.sh(`ip link set ${this.portOf(host)} nomaster`)
  }

  heal(host: Host): void {
    this.switch.sh(`ip link set ${this.portOf(host)} master br0`)
  }

  portOf(host: Host): string {
    return `p${this.hosts.indexOf(host) + 1}`
  }
}

/** Connects eth0 of a host with a bridge. */
export function connect(owner: Host, bridge: string, port: string, host: Host): void {
  run('ip', 'link', 'add', port, 'netns', owner.namespace, 'type', 'veth', 'peer', 'eth0', 'netns', host.namespace)
  owner.sh(`ip link set ${port} master ${bridge} up`)
}
