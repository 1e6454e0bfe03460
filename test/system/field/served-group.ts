import { join } from 'node:path'
import type { JoinOptions } from 'tutti'
import type { Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import type { Member } from '../lab/member.js'

export const SECRET = 'the secret of the served group'
export const PEERS = '10.77.0.1,10.77.0.2,10.77.0.3'

/** Three servers on the first hosts of a LAN, and their clients. All have `peers` and a secret. */
export class ServedGroup {
  readonly servers: Member[] = []
  readonly clients: Member[] = []
  readonly #lab: Lab
  readonly #lan: Lan<Host>
  readonly #killed = new Set<Member>()

  constructor(lab: Lab, lan: Lan<Host>) {
    this.#lab = lab
    this.#lan = lan
  }

  /** The members whose processes run. */
  get members(): Member[] {
    return [...this.servers, ...this.clients].filter(member => !this.#killed.has(member))
  }

  /** The server that ranks first in the newest view of the first client. */
  get coordinator(): Member {
    return this.servers.find(({ name }) => name === this.clients[0].names[0])!
  }

  /** Starts them with the options of `tutti serve`, except that a busy machine has time. */
  async startServers(options: JoinOptions = {}): Promise<void> {
    const serve = { servers: 3, witness: true, receive: true, confirm: 'majority', failureTimeoutMs: 10_000 } as const
    for (const [i, name] of ['a', 'b', 'c'].entries()) {
      const log = { dir: join(this.#lab.folder, name) }
      this.servers.push(this.#start(this.#lan.hosts[i], name, { ...serve, log, ...options }))
    }
    await this.#lab.inOneView(this.servers)
  }

  async startClients(hosts: readonly Host[]): Promise<void> {
    for (const host of hosts) this.clients.push(this.#start(host, `client-${this.clients.length}`, { voter: false }))
    await this.#lab.inOneView(this.members)
  }

  /** Kills a server, and resolves when the others have a view without it. */
  async crash(server: Member): Promise<void> {
    this.#killed.add(server)
    server.kill('SIGKILL')
    await this.#lab.inOneView(this.members)
  }

  /** Lets each client write, lock and ask the others from now on. */
  async startWork(): Promise<void> {
    for (const client of this.clients) if (client.of('round').length === 0) client.command({ op: 'work' })
    await this.works()
  }

  /** Resolves when each client has begun and completed a round of its work. Fails if one was ever excluded. */
  async works(): Promise<void> {
    const roundsOf = (client: Member) => client.of('round').length
    const before = this.clients.map(roundsOf)
    for (const [i, client] of this.clients.entries())
      await client.eventually('works', () => roundsOf(client) > before[i] + 1)
    this.#lab.expectNoExclusion(this.clients)
  }

  /** The running server that passes on the most while the clients work. */
  async busiestRelay(): Promise<Member> {
    const servers = this.servers.filter(member => !this.#killed.has(member))
    const counts = () => Promise.all(servers.map(async server => (await server.stats()).relayedBytes))
    const before = await counts()
    await this.works()
    const bytes = (await counts()).map((count, i) => count - before[i])
    if (Math.max(...bytes) === 0) throw new Error('no server relays')
    return servers[bytes.indexOf(Math.max(...bytes))]
  }

  #start(host: Host, name: string, options: JoinOptions): Member {
    const all = { peers: PEERS, secret: SECRET, ...options }
    return this.#lab.program(host, name, 'served.mjs', { join: all })
  }
}

/** Lets in only the answers to what the host has sent, as the security group of a cloud does by default. */
export function shield(host: Host): void {
  host.filter('inet', 'type filter hook input priority 0;', 'iifname eth0 ct state != established drop')
}
