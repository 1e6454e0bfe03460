import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { loadRelease } from '../../../src/sim/release.js'

const root = join(import.meta.dirname, '../../..')
const entries = Object.values(manifest.exports).flatMap(entry => (typeof entry === 'string' ? [] : entry.default))

const run = (program: string, ...flags: string[]) =>
  execFileSync(process.execPath, [...flags, '--input-type=module', '-e', program], { cwd: root, encoding: 'utf8' })

/** The files of the bundle that an import of `file` loads. */
function loadedBy(file: string, loaded = new Set<string>()): Set<string> {
  if (loaded.has(file)) return loaded
  loaded.add(file)
  for (const [, path] of readFileSync(file, 'utf8').matchAll(/^(?:import|\} from) "(\.[^"]+)";$/gm))
    loadedBy(join(dirname(file), path), loaded)
  return loaded
}

const sourcesOf = (file: string): string[] =>
  JSON.parse(readFileSync(`${file}.map`, 'utf8')).sources.map((path: string) => path.replace(/^(\.\.\/)+/, ''))

test('an import of tutti loads a few files, without the code of what the program may never use', () => {
  const files = [...loadedBy(join(root, manifest.main))]
  const sources = files.flatMap(sourcesOf)
  expect(files.length).toBeLessThan(20)
  expect(sources).toContain('src/group/group.ts')
  const optional =
    /^(bench|campaigns|src\/(byzantine\/engine|services\/byzantine|wire\/generated\/byzantine|sim|cli|integrations|recipes))/
  expect(sources.filter(path => optional.test(path))).toEqual([])
})

test('a program that uses every entry point bundles without warnings', { tags: 'slow' }, async () => {
  const contents = entries.map((path, i) => `export * as entry${i} from '${path}'`).join('\n')
  const options = { bundle: true, platform: 'node', format: 'esm', packages: 'external', write: false } as const
  const { warnings } = await build({ ...options, logLevel: 'silent', stdin: { contents, resolveDir: root } })
  expect(warnings.map(({ text }) => text)).toEqual([])
})

// An import of node:process evaluates every property of `process`, and so opens the standard input.
test('an import of tutti leaves the standard input alone', { tags: 'slow' }, () => {
  const program = `
    Object.defineProperty(process, 'stdin', { get: () => console.log('opened') })
    await import('tutti')`
  expect(run(program)).toBe('')
})

test.skipIf(process.platform === 'win32')('tutti can be imported with 32 file descriptors', { tags: 'slow' }, () => {
  const program = "console.log(typeof (await import('tutti')).join)"
  const args = ['-c', 'ulimit -n 32 && exec "$@"', 'sh', process.execPath, '--input-type=module', '-e', program]
  expect(execFileSync('sh', args, { cwd: root, encoding: 'utf8' })).toBe('function\n')
})

test('every entry point of the bundle exports what its module does, under unchanged names', {
  tags: 'slow',
}, async () => {
  const namesIn = async (path: string) =>
    Object.entries(await import(pathToFileURL(join(root, path)).href))
      .map(([name, value]) => (typeof value === 'function' ? `${name} = ${value.name}` : name))
      .sort()
  for (const path of entries) expect(await namesIn(path), path).toEqual(await namesIn(path.replace('dist', 'build')))
})

test('entry points share their classes', { tags: 'slow' }, () => {
  const program = `
    import { Group, TuttiError } from 'tutti'
    import { ReplicatedMap } from 'tutti/map'
    import { Simulation } from 'tutti/sim'
    const sim = new Simulation()
    const group = await sim.until(sim.join('shop', { name: 'a' }))
    const error = await sim.until(ReplicatedMap.open(group, 'prices', { signal: AbortSignal.abort() }).catch(error => error))
    console.log(group instanceof Group, error instanceof TuttiError)`
  expect(run(program)).toBe('true true\n')
})

test('with source maps enabled, a stack trace names the sources', { tags: 'slow' }, () => {
  const program = "await (await import('tutti')).join('').catch(error => console.log(error.stack))"
  expect(run(program, '--enable-source-maps')).toMatch(/src.runtime.options\.ts:\d+/)
})

test('the simulator runs a bundled release beside its own', { tags: 'slow' }, async () => {
  const release = await loadRelease(root)
  const sim = new Simulation()
  const groups = await sim.until(
    Promise.all([
      sim.join('shop', { name: 'a', expect: 2 }),
      sim.start('shop', { name: 'b', expect: 2 }, release.openGroup),
    ]),
  )
  expect(groups.map(({ view }) => view.members.length)).toEqual([2, 2])
})
