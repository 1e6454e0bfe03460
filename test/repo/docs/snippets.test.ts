import { format } from 'node:util'
import type * as tutti from 'tutti'
import { Simulation } from 'tutti/sim'
import { API, ModuleKind, ScriptTarget } from 'typescript/sync'
import { afterAll, expect, test } from 'vitest'
import { allowWarnings } from '../../warnings/warnings.js'
import { filesIn, textOf } from './files.js'
import { outputsIn, shows } from './outputs.js'
import { SETUPS } from './snippet-setups.js'

const pages = ['README.md', 'llms.txt', ...filesIn('docs', /\.md$/)]

/** Code blocks of the documents, except for copies of example files, which examples.test.ts covers. */
const snippets = pages.flatMap(path => {
  const text = textOf(path)
  return [...text.matchAll(/(?<!^\[[^\]]+\]\([^\s)]+\):\n\n)^```[jt]s\n([\s\S]*?)^```$/gm)].map(
    ({ 0: block, 1: code, index }) => ({
      place: `${path}:${text.slice(0, index).split('\n').length}`,
      path,
      code,
      output: outputsIn(text).find(({ name, offset }) => !name && offset === text.indexOf('```', index + block.length)),
    }),
  )
})

const api = new API()
afterAll(() => api.close())

const AsyncFunction = (async () => {}).constructor

/** Turns a module into a function of its free names. It imports `join` from these too, so it opens no socket. */
async function compile(code: string) {
  const compilerOptions = { module: ModuleKind.CommonJS, target: ScriptTarget.ES2022 }
  const { outputText } = api.transpileModule(`${code}\nexport {}`, { compilerOptions })
  const modules = new Map<string, object>()
  for (const [, name] of outputText.matchAll(/require\("(.+?)"\)/g)) modules.set(name, await import(name))
  return (names: Record<string, unknown>): Promise<void> => {
    const require = (name: string) => ({
      __esModule: true,
      ...modules.get(name),
      ...(name === 'tutti' && { join: names.join }),
    })
    const scope = { ...names, require, exports: {} }
    return AsyncFunction(...Object.keys(scope), `'use strict'; {${outputText}}`)(...Object.values(scope))
  }
}

/** Runs a snippet at the members a, b, ... of a simulated group, which then leave. Returns what each has printed. */
async function run(code: string, path = ''): Promise<string[]> {
  const program = await compile(code)
  const printed: string[] = []
  const consoleOf = (i: number) => {
    printed[i] = ''
    const print = (...values: unknown[]) => {
      printed[i] += `${format(...values)}\n`
    }
    return { log: print, warn: print, error: print }
  }
  if (code.includes('new Simulation')) return program({ console: consoleOf(0) }).then(() => printed)

  const sim = new Simulation()
  const groups: tutti.Group[] = []
  const errors: unknown[] = []
  const listed = /servers: \[(.*?)\]/.exec(code)?.[1].split(',').length
  const size = listed ?? Number(/(?:expect|servers): (\d+)/.exec(code)?.[1] ?? 2)
  const runs = Array.from({ length: size }, async (_, i) => {
    const name = 'abcdefghij'[i]
    // The reader runs a snippet in several terminals of one machine.
    if (i > 0) sim.shareAddress(name, 'a')
    const join = async (groupName: string, options?: tutti.JoinOptions) => {
      const group = await sim.join(groupName, { ...options, name })
      groups.push(group.on('error', error => errors.push(error)))
      return group
    }
    const group = /(?<!\.)\bjoin\(/.test(code) ? undefined : await join('docs', { expect: size })
    await program({ console: consoleOf(i), join, group, ...(await SETUPS[path]?.(group!)) })
  }).map(run => run.catch(error => errors.push(error)))
  await sim.run(3_000)
  // This ends loops over the group, and rejects any call that is stuck.
  for (const group of groups) await sim.until(group.leave())
  await sim.until(Promise.all(runs))
  if (errors.length > 0) throw errors[0]
  expect(groups).toHaveLength(size)
  return printed
}

test.each(snippets.map(snippet => [snippet.place, snippet] as const))(
  '%s runs, prints what its page shows, and warns only of what its page explains',
  { tags: 'slow' },
  async (_, { code, path, output }) => {
    allowWarnings(...(textOf(path).match(/\bTUTTI_[A-Z_]+/g) ?? []))
    const printed = await run(code, path)
    expect(printed.join('')).not.toContain('[object ')
    if (output) expect(printed).toContainEqual(expect.toSatisfy(text => shows(output, text), `${output.pattern}`))
  },
)

test('each output without a name follows a snippet', () => {
  const outputs = pages.flatMap(path => outputsIn(textOf(path)).flatMap(({ name }) => (name ? [] : [path])))
  expect(snippets.filter(({ output }) => output).map(({ path }) => path)).toEqual(outputs)
})

test.each([
  ["await group.broadcast('hello')", 'not a function'],
  ["await join('orders', { quorum: 2 })", 'quorum'],
  ["group.on('message', message => message.body()); await group.send('hello')", 'not a function'],
  ['await new Promise(() => {})', 'simulated ms'],
])('the broken snippet %s fails', { tags: 'slow' }, async (code, problem) => {
  await expect(run(code)).rejects.toThrow(problem)
})
