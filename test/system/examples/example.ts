import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { JoinOptions } from 'tutti'
import { expect } from 'vitest'
import { ownGroup } from '../../cli/pipe-process.js'
import { watchWarnings } from '../../warnings/warnings.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const preload = new URL('loopback.mjs', import.meta.url).href
const running = new Set<Example>()

interface ExampleOptions {
  /** The working directory. Default: that of the project. */
  readonly cwd?: string | undefined
  readonly env?: NodeJS.ProcessEnv
  /** Options for `join` that the example does not pass itself. */
  readonly join?: Pick<JoinOptions, 'expect' | 'failureTimeoutMs' | 'port'>
  /** Arguments for Node, before the file. */
  readonly node?: readonly string[]
}

/** Ends the examples that a failed test has left running. */
export function killExamples(): void {
  for (const example of running) example.kill()
}

/** Returns a function that runs files of `examples/` as they are, in groups on loopback that the test has for itself. */
export function examples({ join, env, ...options }: ExampleOptions = {}): (file: string, ...args: string[]) => Example {
  const own = { interface: '127.0.0.1', port: Number(ownGroup().at(-1)), ...join }
  const all = { ...options, env: { ...process.env, ...env, TUTTI_TEST_JOIN: JSON.stringify(own) } }
  return (file, ...args) => new Example(file, args, all)
}

/** A process that runs an example. */
export class Example {
  /** Everything that the process has printed. */
  output = ''
  /** Resolves with its exit code, or with the signal that ended it. */
  readonly ended: Promise<number | NodeJS.Signals>
  readonly #child: ChildProcessWithoutNullStreams

  constructor(file: string, args: readonly string[], { cwd = root, env, node = [] }: ExampleOptions) {
    const all = ['--import', preload, ...node, `${root}/examples/${file}`, ...args]
    this.#child = watchWarnings(spawn(process.execPath, all, { cwd, env }))
    running.add(this)
    for (const stream of [this.#child.stdout, this.#child.stderr]) {
      stream.setEncoding('utf8').on('data', text => {
        this.output += text
      })
    }
    this.ended = once(this.#child, 'close').then(([code, signal]) => {
      running.delete(this)
      return code ?? signal
    })
  }

  get pid(): number {
    return this.#child.pid!
  }

  type(line: string): void {
    this.#child.stdin.write(`${line}\n`)
  }

  /** Resolves when the output has the text, with the first match and its groups. */
  async shows(text: string | RegExp): Promise<readonly string[]> {
    await expect.poll(() => this.output).toMatch(text)
    return typeof text === 'string' ? [text] : text.exec(this.output)!
  }

  /** Sends a signal. Resolves like `ended`. */
  kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<number | NodeJS.Signals> {
    this.#child.kill(signal)
    return this.ended
  }

  /** Ends the input. Resolves like `ended`. */
  end(): Promise<number | NodeJS.Signals> {
    this.#child.stdin.end()
    return this.ended
  }
}
