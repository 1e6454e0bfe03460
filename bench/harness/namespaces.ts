import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { delimiter, join } from 'node:path'

/** Networks that exist now. They are removed when the process ends, also if a signal ends it. */
const existing = new Set<Namespaces>()
let isWatched = false
let built = 0

/**
 * Hosts that are connected by a switch: network namespaces, and a bridge in a further namespace. The network of the machine
 * itself does not change, and the deletion of the namespaces deletes all interfaces and rules.
 */
export class Namespaces {
  readonly interface = 'eth0'
  readonly #prefix = `tutti-${process.pid}-${built++}`
  readonly #names: string[] = []

  /**
   * @param hosts  number of hosts
   * @param lossPercent  share of packets that the switch drops at random on the way to each host
   */
  constructor(hosts: number, lossPercent: number) {
    watch()
    existing.add(this)
    try {
      this.#build(hosts, lossPercent)
    } catch (error) {
      this.remove()
      throw error
    }
  }

  /** Program and arguments that start a command in host `i`. */
  launcher(i: number): string[] {
    return ['ip', 'netns', 'exec', this.#host(i)]
  }

  address(i: number): string {
    return `10.77.0.${i + 1}`
  }

  /** Drops all packets from the first to the second host of each pair. All pairs are cut at the same instant. */
  cut(pairs: readonly (readonly [from: number, to: number])[]): void {
    const rules = pairs.map(([from, to]) => `add rule bridge tutti cuts iifname port${from} oifname port${to} drop`)
    this.#in(this.#switch, 'nft', rules.join('\n'))
  }

  /** Removes all cuts. */
  heal(): void {
    this.#in(this.#switch, 'nft', 'flush', 'chain', 'bridge', 'tutti', 'cuts')
  }

  /** Packets that the switch dropped at random. */
  get dropped(): { packets: number; bytes: number } {
    const text = this.#in(this.#switch, 'nft', '--json', 'list', 'table', 'bridge', 'tutti')
    let packets = 0
    let bytes = 0
    for (const { rule } of JSON.parse(text).nftables as {
      rule?: { expr: { counter?: { packets: number; bytes: number } }[] }
    }[]) {
      for (const { counter } of rule?.expr ?? []) {
        packets += counter?.packets ?? 0
        bytes += counter?.bytes ?? 0
      }
    }
    return { packets, bytes }
  }

  remove(): void {
    existing.delete(this)
    const names = this.#names.splice(0)
    // A namespace exists as long as a process runs in it, even after `ip netns delete`.
    for (const name of names) {
      for (const pid of run('ip', 'netns', 'pids', name).split('\n')) if (pid !== '') kill(Number(pid))
    }
    for (const name of names) run('ip', 'netns', 'delete', name)
  }

  get #switch(): string {
    return `${this.#prefix}-switch`
  }

  #host(i: number): string {
    return `${this.#prefix}-host-${i}`
  }

  #build(hosts: number, lossPercent: number): void {
    this.#add(this.#switch)
    this.#in(this.#switch, 'ip', 'link', 'add', 'bridge0', 'type', 'bridge', 'mcast_snooping', '0')
    this.#in(this.#switch, 'ip', 'link', 'set', 'bridge0', 'up')
    const rules: string[] = []
    for (let i = 0; i < hosts; i++) {
      const host = this.#host(i)
      const port = `port${i}`
      this.#add(host)
      this.#in(this.#switch, 'ip', 'link', 'add', port, 'mtu', '1500', 'type', 'veth', 'peer', 'eth0', 'netns', host)
      this.#in(this.#switch, 'ip', 'link', 'set', port, 'master', 'bridge0', 'up')
      this.#in(host, 'ip', 'address', 'add', `${this.address(i)}/24`, 'dev', 'eth0')
      this.#in(host, 'ip', 'link', 'set', 'eth0', 'mtu', '1500', 'up')
      this.#in(host, 'ip', 'link', 'set', 'lo', 'up')
      // The sending host segments trains into packets, so that the switch drops single packets.
      this.#in(host, 'ethtool', '-K', 'eth0', 'tx-udp-segmentation', 'off')
      const fate = lossPercent > 0 ? `< ${lossPercent} counter drop` : '< 1 accept'
      rules.push(`oifname ${port} numgen random mod 100 ${fate}`)
    }
    const hook = (priority: number) => `type filter hook forward priority ${priority}; policy accept;`
    const loss = [hook(0), ...rules].join('\n')
    const chains = `chain forward {\n${loss}\n}\nchain cuts {\n${hook(1)}\n}`
    this.#in(this.#switch, 'nft', `table bridge tutti {\n${chains}\n}`)
  }

  #add(name: string): void {
    run('ip', 'netns', 'add', name)
    this.#names.push(name)
  }

  #in(name: string, ...command: string[]): string {
    return run('ip', 'netns', 'exec', name, ...command)
  }
}

function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

/** The reason why network namespaces are not available here, or undefined. */
export function whyNoNamespaces(): string | undefined {
  if (process.getuid?.() !== 0) return 'network namespaces need root'
  const folders = [...(process.env.PATH ?? '').split(delimiter), '/usr/sbin', '/sbin']
  const missing = ['ip', 'nft', 'ethtool'].filter(program => !folders.some(folder => existsSync(join(folder, program))))
  if (missing.length > 0) return `not installed: ${missing.join(', ')} (Debian: iproute2, nftables, ethtool)`
  try {
    new Namespaces(1, 1).remove()
  } catch (error) {
    return `this system does not permit network namespaces: ${String((error as Error).message).trim()}`
  }
  return undefined
}

function watch(): void {
  if (isWatched) return
  isWatched = true
  const removeAll = () => {
    for (const network of existing) network.remove()
  }
  process.on('exit', removeAll)
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(signal, () => {
      removeAll()
      process.kill(process.pid, signal)
    })
  }
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
