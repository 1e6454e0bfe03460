import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { WebSocket } from 'ws'

const MAIN = fileURLToPath(new URL('../../../dist/src/cli/main.js', import.meta.url))
const running = new Set<ChildProcess>()

/** Ends the processes that a test has left running. */
export function killAll(): void {
  for (const child of running) child.kill('SIGKILL')
}

export const pageId = (number: number): string => number.toString(16).padStart(16, '0')

/** A `tutti draw` process. */
export class Whiteboard {
  readonly url: string
  readonly output: string
  readonly #child: ChildProcess

  private constructor(child: ChildProcess, output: string) {
    this.#child = child
    this.output = output
    this.url = /http:\S+/.exec(output)![0]
  }

  /**
   * Resolves when the page can be opened.
   * @param args  the group, and options
   * @param launcher  what starts a command in a network namespace
   */
  static async start(name: string, args: readonly string[], launcher: readonly string[] = []): Promise<Whiteboard> {
    const [program, ...rest] = [...launcher, process.execPath, MAIN, 'draw', ...args, '--name', name]
    const child = spawn(program, rest, { stdio: ['ignore', 'pipe', 'pipe'] })
    running.add(child)
    child.once('close', () => running.delete(child))
    let [output, errors] = ['', '']
    child.stderr.setEncoding('utf8').on('data', text => {
      errors += text
    })
    for await (const text of child.stdout.setEncoding('utf8').iterator({ destroyOnReturn: false })) {
      output += text
      if (!output.includes('Ctrl-C')) continue
      child.stdout.resume()
      return new Whiteboard(child, output)
    }
    throw new Error(`tutti draw has ended: ${errors}`)
  }

  get port(): string {
    return new URL(this.url).port
  }

  /** Connects as the page with this number does, without a browser. */
  connect(number: number, name: string, headers: Record<string, string> = { origin: this.url }): WebSocket {
    const query = new URLSearchParams({ id: pageId(number), name })
    return new WebSocket(`ws://127.0.0.1:${this.port}/board?${query}`, { headers })
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Returns the exit code; null if the signal has ended the process. */
  async end(signal: NodeJS.Signals): Promise<number | null> {
    const closed = once(this.#child, 'close')
    this.#child.kill(signal)
    const [code] = await closed
    return code
  }
}
