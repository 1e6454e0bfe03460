import { Namespace, run } from './namespace.js'
import { linkCommands, type ShapedLink, throttleCommand } from './queues.js'
import {
  blockRules,
  type Dropped,
  droppedOf,
  LIST_LOSS,
  type LossRule,
  lossRules,
  type PolicerRule,
  policerRules,
  UNBLOCK_RULE,
} from './rules.js'
import { runAll } from './teardown.js'

export interface LanOptions {
  /** Whether the hosts have a default route. Default true. */
  readonly hasGateway?: boolean
}

const NETWORK = '10.77.0'
const GATEWAY = `${NETWORK}.254`

/** Hosts on a switch, all of them network namespaces. The first host has the address 10.77.0.1 on eth0, and so on. */
export class Lan<Host extends Namespace = Namespace> {
  readonly interface = 'eth0'
  readonly hosts: readonly Host[]
  /** The switch has the bridge br0, with the port p1 for the first host. */
  readonly switch: Host
  readonly #options: LanOptions

  /** Creates a network with its namespaces. The hosts send single packets rather than trains, as on a real network. */
  static of(size: number): Lan {
    const hosts = Array.from({ length: size }, (_, i) => new Namespace(`host-${i + 1}`))
    const lan = new Lan(new Namespace('switch'), hosts)
    for (const host of hosts) host.sh('ethtool -K eth0 tx-udp-segmentation off')
    return lan
  }

  /** Like `of`, but with a switch that drops packets at random on the way to each host. */
  static lossy(size: number, lossPercent: number): Lan {
    const lan = Lan.of(size)
    lan.lose({ share: lossPercent / 100 })
    return lan
  }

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

  /** Program and arguments that start a command on `hosts[i]`. */
  launcher(i: number): string[] {
    return this.hosts[i].launcher
  }

  /** The address with which `hosts[i]` began. */
  address(i: number): string {
    return `${NETWORK}.${i + 1}`
  }

  portOf(host: Host): string {
    return `p${this.hosts.indexOf(host) + 1}`
  }

  /** @param number  the number of its port, which is also the last part of its address */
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

  /**
   * Lets packets reach the hosts merged, as by a network card (GRO), or in the sender's trains, as between containers
   * of one host. By default they arrive one by one.
   */
  setArrivals(arrivals: 'merged' | 'trains'): void {
    const state = (isOn: boolean): string => (isOn ? 'on' : 'off')
    for (const host of this.hosts) {
      // veth merges only what comes from a peer without TSO.
      this.switch.sh(`ethtool -K ${this.portOf(host)} tso ${state(arrivals !== 'merged')}`)
      host.sh(`ethtool -K eth0 gro ${state(arrivals === 'merged')} tx-udp-segmentation ${state(arrivals === 'trains')}`)
    }
  }

  /** Takes the host off the network. Its interface stays up, as behind a broken switch. */
  cut(host: Host): void {
    this.switch.sh(`ip link set ${this.portOf(host)} nomaster`)
  }

  heal(host: Host): void {
    this.switch.sh(`ip link set ${this.portOf(host)} master br0`)
  }

  /** Drops all packets from the first to the second host of each pair. All pairs are blocked at the same instant. */
  block(pairs: readonly (readonly [from: Host, to: Host])[]): void {
    this.switch.nft(...blockRules(pairs.map(([from, to]) => [this.portOf(from), this.portOf(to)])))
  }

  unblock(): void {
    this.switch.nft(UNBLOCK_RULE)
  }

  /** Gives the link of a host a finite rate in both directions, and its port a finite queue. */
  shape(host: Host, link: ShapedLink): void {
    const { atHost, atSwitch } = linkCommands(this.portOf(host), link)
    host.sh(...atHost)
    this.switch.sh(...atSwitch)
  }

  /** Limits only the rate at which a host sends. It takes less CPU time than `shape`, and drops nothing. */
  throttle(host: Host, bitsPerSecond: number): void {
    host.sh(throttleCommand(bitsPerSecond))
  }

  /** From now on, the switch drops packets on the way to each host. */
  lose(loss: LossRule): void {
    const ports = this.hosts.map(host => this.portOf(host))
    this.switch.nft(...lossRules(ports, loss))
  }

  /** From now on, the switch drops what exceeds a rate on the way to the host, without queueing it. */
  police(host: Host, policer: PolicerRule): void {
    this.switch.nft(...policerRules(this.portOf(host), policer))
  }

  /** What `lose` has dropped. */
  get dropped(): Dropped {
    return droppedOf(this.switch.sh(LIST_LOSS))
  }

  /** Bytes that the switch has received from these hosts, with Ethernet headers. */
  transmittedBytes(hosts: readonly Host[]): number {
    const files = hosts.map(host => `/sys/class/net/${this.portOf(host)}/statistics/rx_bytes`)
    const counts = this.switch.sh(`cat ${files.join(' ')}`).split('\n')
    return counts.reduce((sum, count) => sum + Number(count), 0)
  }

  /** Ends all processes on the hosts, and removes the hosts and the switch. */
  remove(): void {
    const steps = [...this.hosts, this.switch].map(host => () => host.remove())
    runAll('some network namespaces are not removed', steps)
  }
}

/** Connects eth0 of a host with a bridge. */
export function connect(owner: Namespace, bridge: string, port: string, host: Namespace): void {
  run('ip', 'link', 'add', port, 'netns', owner.name, 'type', 'veth', 'peer', 'eth0', 'netns', host.name)
  owner.sh(`ip link set ${port} master ${bridge} up`)
}
