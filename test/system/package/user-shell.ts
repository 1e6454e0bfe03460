import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished } from 'vitest'
import { watchWarnings } from '../../warnings/warnings.js'

interface Job {
  readonly child: ChildProcessWithoutNullStreams
  readonly output: { stdout: string; stderr: string }
  /** Waits until the standard output matches, and returns the match. */
  prints(pattern: RegExp): Promise<string>
}

/** Runs the `tutti` of a project in a network namespace. No process outlives its test. */
export class UserShell {
  readonly folder: string
  readonly #namespace: string

  constructor(folder: string, namespace: string) {
    this.folder = folder
    this.#namespace = namespace
  }

  start(args: string, program = 'node_modules/.bin/tutti'): Job {
    const child = spawn('ip', ['netns', 'exec', this.#namespace, program, ...args.split(' ')], { cwd: this.folder })
    watchWarnings(child)
    onTestFinished(() => void child.kill('SIGKILL'))
    const output = { stdout: '', stderr: '' }
    for (const name of ['stdout', 'stderr'] as const)
      child[name].setEncoding('utf8').on('data', text => {
        output[name] += text
      })
    const prints = async (pattern: RegExp): Promise<string> => {
      await expect.poll(() => output).toEqual({ stdout: expect.stringMatching(pattern), stderr: expect.any(String) })
      return pattern.exec(output.stdout)![0]
    }
    return { child, output, prints }
  }

  /** Resolves with the standard output. The command must succeed. */
  async run(args: string, input?: string): Promise<string> {
    const { child, output } = this.start(args)
    child.stdin.end(input)
    expect(await once(child, 'close'), `tutti ${args}: ${output.stderr}`).toEqual([0, null])
    return output.stdout
  }

  async json(args: string): Promise<unknown> {
    return JSON.parse(await this.run(`${args} --json`))
  }
}
