import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { freeRange } from '../ports.js'
import { type Example, examples } from '../system/examples/example.js'

/** Three `tutti serve` of the group `orders` on loopback, and the commands that run beside them. */
export class Servers {
  /** The working directory of all commands. */
  readonly dir = mkdtempSync(join(tmpdir(), 'tutti-servers-'))
  /** The flags with which a command finds the group. */
  readonly network = ['--interface', '127.0.0.1', '--peers', '127.0.0.1', '--port', String(freeRange())]
  readonly #flags: readonly string[]
  #servers: Example[] = []

  /** @param flags  further flags of the servers */
  constructor(...flags: string[]) {
    this.#flags = flags
    onTestFinished(() => rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 }))
  }

  /** Starts a command in the servers' group. `killExamples` ends it. */
  run(command: string, ...args: string[]): Example {
    return examples({ cwd: this.dir })('../dist/src/cli/main.js', command, 'orders', ...args, ...this.network)
  }

  /** Resolves when all three have joined. Rejects if one of them exits before that. */
  async start(): Promise<void> {
    this.#servers = ['a', 'b', 'c'].map(name => this.run('serve', '--name', name, ...this.#flags))
    const joined = async (server: Example): Promise<void> => {
      if (!Array.isArray(await Promise.race([server.shows(/^view \d+/m), server.ended])))
        throw new Error(`a server has exited: ${server.output}`)
    }
    await Promise.all(this.#servers.map(joined))
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    await Promise.all(this.#servers.map(server => server.kill(signal)))
  }
}
