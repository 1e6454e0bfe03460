import { vi } from 'vitest'
import { run } from '../../src/cli/program.js'
import type { Ended } from './pipe-process.js'

/** Runs the command line in this process, which is faster. For commands that start no member. */
export async function runHere(...args: string[]): Promise<Ended> {
  const written = { stdout: '', stderr: '' }
  const spies = (['stdout', 'stderr'] as const).map(name =>
    vi.spyOn(process[name], 'write').mockImplementation(text => {
      written[name] += text
      return true
    }),
  )
  const before = process.exitCode
  process.exitCode = 0
  try {
    await run(args)
    return { code: process.exitCode, ...written }
  } finally {
    process.exitCode = before
    for (const spy of spies) spy.mockRestore()
  }
}

/** The commands that the output of `tutti --help` lists. */
export function commandsIn(help: string): string[] {
  const [lists] = help.split('\nExamples:\n')
  return [...lists.matchAll(/^ {2}([a-z]+)/gm)].map(([, name]) => name).filter(name => name !== 'help')
}
