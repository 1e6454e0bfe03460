import { writeFileSync } from 'node:fs'
import { Namespace } from '../../../bench/harness/namespaces/namespace.js'

/** A host of the lab: a network namespace with a firewall and host names of its own. */
export class Host extends Namespace {
  readonly #files: { readonly hosts: string; readonly resolver: string }
  #hasNames = false

  /** @param folder  where the host keeps its files */
  constructor(role: string, folder: string) {
    super(role)
    this.#files = { hosts: `${folder}/${this.name}.hosts`, resolver: `${folder}/${this.name}.resolv` }
  }

  /** Adds a filter for incoming packets. The first rule names the hook. */
  filter(family: 'inet' | 'netdev', ...rules: string[]): void {
    this.nft(`table ${family} field {`, 'chain input {', ...rules, '}', '}')
  }

  /** Sets the addresses of host names. Programs that run already see the change; programs that started before the first call do not. */
  setNames(addresses: Readonly<Record<string, readonly string[]>>): void {
    const lines = Object.entries(addresses).flatMap(([name, all]) => all.map(address => `${address} ${name}\n`))
    writeFileSync(this.#files.hosts, `127.0.0.1 localhost\n${lines.join('')}`)
    // No name server answers here, so an unknown name fails at once.
    writeFileSync(this.#files.resolver, 'nameserver 127.0.0.1\noptions timeout:1 attempts:1\n')
    this.#hasNames = true
  }

  override get launcher(): string[] {
    const inside = super.launcher
    if (!this.#hasNames) return inside
    // `ip netns exec` has made a mount namespace, so only this command sees these files.
    const { hosts, resolver } = this.#files
    const mounts = `mount --bind ${hosts} /etc/hosts; mount --bind ${resolver} /etc/resolv.conf`
    return [...inside, 'sh', '-ec', `${mounts}; exec "$0" "$@"`]
  }
}
