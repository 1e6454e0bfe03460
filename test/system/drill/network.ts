import { connect, type Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { PrivateNetwork } from '../../../bench/harness/namespaces/private-network.js'
import type { Firewall, Verdict } from './fault.js'
import { HOSTS, type Layout } from './layout.js'

export type Repair = () => void
type Part = 'carrier' | 'address' | 'interface'

/** A real card holds each packet for a moment, during which it counts against the socket's buffer. */
const BITS_PER_SECOND = 1e8
/** The distance between the two addresses that a host has in turn. */
const ROAMING_OFFSET = 100

/** The hosts and the switch of a run, and the ways to break them. Any two faults may overlap. */
export class Network {
  readonly #lan: Lan
  /** For each host, how many faults have taken each part away. */
  readonly #missing = HOSTS.map(() => ({ carrier: 0, address: 0, interface: 0 }))
  readonly #offsets = HOSTS.map(() => 0)
  readonly #macs: readonly string[]
  readonly #bridges: readonly PrivateNetwork[]
  #tables = 0

  constructor(lan: Lan, { isSnooping, hasContainers, limitsIcmp }: Layout) {
    this.#lan = lan
    this.#macs = lan.hosts.map(host => host.sh('cat /sys/class/net/eth0/address').trim())
    this.#bridges = lan.hosts.map(host => new PrivateNetwork(host))
    for (const host of lan.hosts) {
      lan.throttle(host, BITS_PER_SECOND)
      host.sh(
        'ip link add veth0 up master docker0 type veth peer veth1',
        hasContainers ? 'ip link set veth1 up' : '',
        // This setting belongs to the namespace.
        limitsIcmp ? '' : 'sysctl -qw net.ipv4.icmp_ratemask=0',
      )
    }
    if (!isSnooping) return
    // Without a querier, a Linux bridge would flood. So it has one, which no host hears.
    this.#filter(lan.switch, 'bridge', { output: ['ip protocol igmp drop'] })
    lan.switch.sh(
      'ip link set br0 type bridge mcast_query_response_interval 10',
      'ip link set br0 type bridge mcast_snooping 1 mcast_querier 1',
    )
  }

  /** Puts a container on the bridge of a host, and returns it. */
  masquerade(container: Namespace, host: number): Namespace {
    this.#bridges[host].plug(container)
    this.#bridges[host].masquerade('random')
    return container
  }

  take(part: Part, hosts: readonly number[]): Repair {
    for (const host of hosts) if (this.#missing[host][part]++ === 0) this.#apply(part, host)
    return () => {
      for (const host of hosts) if (--this.#missing[host][part] === 0) this.#apply(part, host)
    }
  }

  changeAddress(host: number): void {
    this.#offsets[host] = ROAMING_OFFSET - this.#offsets[host]
    this.#apply('address', host)
  }

  dropArp(host: number): Repair {
    const forward = ['iifname', 'oifname'].map(side => `${side} ${this.#portOf(host)} ether type arp drop`)
    const repair = this.#filter(this.#lan.switch, 'bridge', { forward })
    this.expireArp()
    return repair
  }

  /** Stands for the half minute after which the hosts would ask again. */
  expireArp(): void {
    for (const host of this.#lan.hosts) host.sh('ip neigh flush all')
  }

  /** The rules match only UDP, so that the ICMP errors of `reject` get through. */
  raise({ host, peer, incoming, outgoing }: Firewall): Repair {
    const wall = (at: number, hook: string, match: string, verdict: Verdict) =>
      this.#filter(this.#lan.hosts[at], 'ip', { [hook]: [`${match} meta l4proto udp ${verdict}`] })
    const from = (hosts: number[]) =>
      `ip saddr { ${hosts.flatMap(i => [i, i + ROAMING_OFFSET]).map(i => this.#lan.address(i))} }`
    const repairs = [
      wall(host, 'input', from(peer === undefined ? HOSTS.filter(i => i !== host) : [peer]), incoming),
      // Only the receiver can keep a multicast from one host.
      peer === undefined ? wall(host, 'output', 'oifname eth0', outgoing) : wall(peer, 'input', from([host]), outgoing),
    ]
    return () => {
      for (const repair of repairs) repair()
    }
  }

  /** Nothing repairs this but a new report of the host. */
  forgetSubscriptions(hosts: readonly number[]): void {
    const ports = hosts.map(host => this.#portOf(host))
    const entries = [...this.#lan.switch.sh('bridge mdb show').matchAll(/port (\w+) grp 239\.[\d.]+/g)]
    const chosen = entries.filter(([, port]) => ports.includes(port))
    // An entry may have expired since it was listed.
    this.#lan.switch.sh(
      ...chosen.map(([entry]) => `bridge mdb del dev br0 ${entry} || test -z "$(bridge mdb show | grep '${entry}')"`),
    )
  }

  #apply(part: Part, i: number): void {
    const lan = this.#lan
    const host = lan.hosts[i]
    const missing = this.#missing[i]
    if (missing.interface > 0) {
      if (part === 'interface') host.sh('ip link delete eth0')
    } else if (part === 'interface') this.#makeInterface(i)
    else if (part === 'carrier') lan.switch.sh(`ip link set ${this.#portOf(i)} ${missing.carrier > 0 ? 'down' : 'up'}`)
    else if (missing.address > 0) host.sh('ip -4 address flush dev eth0')
    else lan.setAddress(host, i + 1 + this.#offsets[i])
  }

  #makeInterface(i: number): void {
    const host = this.#lan.hosts[i]
    connect(this.#lan.switch, 'br0', this.#portOf(i), host)
    this.#apply('carrier', i)
    // The card is the same, so the others' ARP entries stay right.
    host.sh(`ip link set eth0 address ${this.#macs[i]} up`)
    this.#lan.throttle(host, BITS_PER_SECOND)
    this.#apply('address', i)
  }

  #filter(owner: Namespace, family: string, rulesByHook: Record<string, string[]>): Repair {
    const table = `table ${family} drill${this.#tables++}`
    const chains = Object.entries(rulesByHook).flatMap(([hook, rules]) => [
      `chain ${hook} { type filter hook ${hook} priority 0;`,
      ...rules,
      '}',
    ])
    owner.nft(`${table} {`, ...chains, '}')
    return () => owner.nft(`delete ${table}`)
  }

  #portOf(host: number): string {
    return this.#lan.portOf(this.#lan.hosts[host])
  }
}
