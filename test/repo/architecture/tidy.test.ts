import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'

/** Banned names. The rules for imports are in .dependency-cruiser.mjs. */

const root = join(import.meta.dirname, '../../..')
const textOf = (path: string) => readFileSync(join(root, path), 'utf8')

function filesUnder(path: string): string[] {
  if (/\/(generated|node_modules)$/.test(path)) return []
  if (!statSync(join(root, path)).isDirectory()) return [path]
  return readdirSync(join(root, path)).flatMap(name => filesUnder(`${path}/${name}`))
}

const SOURCES = ['src', 'campaigns'].flatMap(filesUnder)

/** Layers that may use clocks, timers and randomness. All others receive them as inputs. */
const CLOCK_LAYERS = /^src\/(node|sim|cli|recipes|integrations|index)[/.]/
const CLOCKS = /\b(Date|performance|Math\.random|setTimeout|setInterval|setImmediate|process)\b\s*[.(]/
/** `new Date(ms)`, `Date.prototype`, and those members of `process` read no clock. */
const HARMLESS = /\/\*[\s\S]*?\*\/|\/\/.*$|new Date\((?!\))|Date\.prototype|process\.(emitWarning|nextTick|version)/gm
const usesClock = (text: string) => CLOCKS.test(text.replace(HARMLESS, ''))

test('only ports use clocks, timers and randomness', () => {
  const files = filesUnder('src').filter(path => !CLOCK_LAYERS.test(path))
  expect(files).toContain('src/protocol/engine/engine.ts')
  expect(files.filter(path => usesClock(textOf(path)))).toEqual([])
  expect(['Date.now()', 'new Date()', 'new Date(ms)'].map(usesClock)).toEqual([true, true, false])
})

test('one function emits all process warnings, so that no warning bypasses the logger by accident', () => {
  const emitters = SOURCES.filter(path => /process\.emitWarning\b(?!`)/.test(textOf(path)))
  expect(emitters).toEqual(['src/base/process-warning.ts'])
})

test('no file has open tasks, focused tests or silenced checks', () => {
  const open =
    /\b(TODO|FIXME|XXX)\b|@ts-ignore|@ts-expect-error|biome-ignore(?! format)|\b(it|test|describe)\.(only|todo)\b/
  const topLevel = readdirSync(root).filter(name => /\.(md|txt|ts|mjs)$/.test(name))
  const files = [
    'src',
    'test',
    'bench',
    'campaigns',
    'examples',
    'scripts',
    'proto',
    'docs',
    '.ci',
    ...topLevel,
  ].flatMap(filesUnder)
  const isOpen = (text: string) => !text.includes('\0') && open.test(text)
  expect(files.filter(path => isOpen(textOf(path)))).toEqual(['test/repo/architecture/tidy.test.ts'])
})

test('every property is awaited, or its test would end before it fails', () => {
  const floating = /^\s*fc\.assert\(/m
  const isFloating = (text: string) => floating.test(text.replaceAll(/=>\s+/g, '=> '))
  expect(filesUnder('test').filter(path => path.endsWith('.ts') && isFloating(textOf(path)))).toEqual([])
  expect(['{\n', 'await ', '() =>\n'].map(before => isFloating(`${before}fc.assert(p)`))).toEqual([true, false, false])
})

const EXPORTED_TYPE = /(?<=^export (?:abstract )?(?:type|interface|class|enum) )\w+/gm
/** The bundle has one scope, in which a second class of the same name would get a number. */
const PRIVATE_CLASS = /(?<=^(?:abstract )?class )\w+/gm

test('no two exported types or classes have the same name', () => {
  const places = new Map<string, string[]>()
  for (const path of ['src', 'bench', 'campaigns'].flatMap(filesUnder).filter(path => /\.(ts|m?js)$/.test(path))) {
    const text = textOf(path)
    const names = [EXPORTED_TYPE, PRIVATE_CLASS].flatMap(pattern => text.match(pattern) ?? [])
    for (const name of names) places.set(name, [...(places.get(name) ?? []), path])
  }
  expect(places.get('Engine')).toEqual(['src/protocol/engine/engine.ts'])
  expect([...places].filter(([, paths]) => paths.length > 1)).toEqual([])
})

/** The formatter wraps code, but leaves comments as they are. */
const hasLongComment = (line: string) => line.length > 120 && /^\s*(\/\/|\/\*|\*)|\s\/[/*]+ /.test(line)

test('no comment in the source exceeds 120 columns', () => {
  const long = SOURCES.flatMap(path =>
    textOf(path)
      .split('\n')
      .flatMap((line, i) => (hasLongComment(line) ? `${path}:${i + 1}` : [])),
  )
  expect(long).toEqual([])
  const lines = ['// ', '  /** ', '   * ', 'run() // ', "const text = '"].map(start => start.padEnd(121, 'x'))
  expect([...lines, lines[0].slice(0, 120)].map(hasLongComment)).toEqual([true, true, true, true, false, false])
})

const FILE_NAME = /(?<![\w./-])[\w/-]+\.ts\b/g

test('each file that the source names exists', () => {
  const files = ['src', 'test', 'bench', 'campaigns'].flatMap(filesUnder)
  const missingIn = (text: string) =>
    (text.match(FILE_NAME) ?? []).filter(name => !files.some(path => `/${path}`.endsWith(`/${name}`)))
  expect(SOURCES.flatMap(path => missingIn(textOf(path)).map(name => `${path}: ${name}`))).toEqual([])
  expect(missingIn('// See engine/engine.ts and view/engine.ts.')).toEqual(['view/engine.ts'])
})

test('code that runs for each message or turn has no private getter, which V8 does not inline', () => {
  const hot = ['base', 'runtime', 'group/messenger.ts', 'node/sockets', 'protocol/engine', 'protocol/view']
  const files = [...hot, 'protocol/congestion', 'protocol/multicast', 'protocol/ordering', 'protocol/relay', 'wire']
  expect(files.flatMap(path => filesUnder(`src/${path}`)).filter(path => /^ +get #/m.test(textOf(path)))).toEqual([])
})
