import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'

/** A host of the lab: a network namespace. All its interfaces, routes and firewall rules end with it. */
export class Host {
  readonly namespace: string
  readonly #files: { readonly hosts: string; readonly resolver: string }
  #hasNames = false

  /** @param folder  where the host keeps its files */
  constructor(namespace: string, folder: string) {
    this.namespace = namespace
    this.#files = { hosts: `${folder}/${namespace}.hosts`, resolver: `${folder}/${namespace}.resolv` }
    run('ip', 'netns', 'add', namespace)
  }

  /** Runs shell commands on this host, and returns their output. */
  sh(...commands: string[]): string {
    return run('ip', 'netns', 'exec', this.namespace, 'sh', '-ec', commands.join('\n'))
  }

  /** Adds a filter for incoming packets. The first rule names the hook. */
  filter(family: 'inet' | 'netdev', ...rules: string[]): void {
    run(
      'ip',
      'netns',
      'exec',
      this.namespace,
      'nft',
      `table ${family} field {\nchain input {\n${rules.join('\n')}\n}\n}`,
    )
  }

  /** Sets the addresses of host names. Programs that run already see the change; programs that started before the first call do not. */
  setNames(addresses: Readonly<Record<string, readonly string[]>>): void {
    const lines = Object.entries(addresses).flatMap(([name, all]) => all.map(address => `${address} ${name}\n`))
    writeFileSync(this.#files.hosts, `127.0.0.1 localhost\n${lines.join('')}`)
    // No name server answers here, so an unknown name fails at once.
    writeFileSync(this.#files.resolver, 'nameserver 127.0.0.1\noptions timeout:1 attempts:1\n')
    this.#hasNames = true
  }

  /** Program and arguments that start a command on this host. */
  get launcher(): string[] {
    const inside = ['ip', 'netns', 'exec', this.namespace]
    if (!this.#hasNames) return inside
    // `ip netns exec` has made a mount namespace, so only this command sees these files.
    const { hosts, resolver } = this.#files
    const mounts = `mount --bind ${hosts} /etc/hosts; mount --bind ${resolver} /etc/resolv.conf`
    return [...inside, 'sh', '-ec', `${mounts}; exec "$0" "$@"`]
  }

  /** Ends all processes on this host and removes it. */
  remove(): void {
    // A namespace exists as long as a process runs in it, even after `ip netns delete`.
    for (const pid of run('ip', 'netns', 'pids', this.namespace).split('\n')) if (pid !== '') kill(Number(pid))
    run('ip', 'netns', 'delete', this.namespace)
  }
}

export function run(program: string, ...args: string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] })
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
