import { readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import packageJson from '../../../package.json' with { type: 'json' }

/** The rules of the architecture: allowed imports, banned names, and unused files. */

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** The imports that each layer may have besides its own files. A layer is a folder of src/, or a file beside the folders. */
const RULES: Record<string, { mayImport: string[]; node?: true | string[]; packages?: string[]; siblings?: false }> = {
  types: { mayImport: ['wire'] },
  inspect: { mayImport: [] },
  copies: { mayImport: [], node: true },
  message: { mayImport: ['types', 'delivery', 'inspect', 'copies'] },
  delivery: { mayImport: ['types', 'message', 'inspect', 'slab', 'wire'] },
  errors: { mayImport: [] },
  slab: { mayImport: ['errors'] },
  ports: { mayImport: ['types', 'errors', 'slab'] },
  wire: { mayImport: ['types', 'slab'], packages: ['lru-cache'] },
  multicast: { mayImport: ['types', 'slab', 'wire'], packages: ['lru-cache'], siblings: false },
  ordering: { mayImport: ['wire'] },
  paxos: { mayImport: ['errors'] },
  membership: { mayImport: ['types', 'wire', 'paxos'] },
  // node:zlib has the checksum.
  log: { mayImport: ['types', 'errors', 'ports', 'wire'], node: ['node:zlib'] },
  view: {
    mayImport: ['types', 'delivery', 'inspect', 'errors', 'slab', 'wire', 'multicast', 'ordering', 'membership'],
  },
  engine: { mayImport: ['types', 'delivery', 'errors', 'slab', 'wire', 'membership', 'view'] },
  async: { mayImport: ['errors'], node: true },
  services: {
    mayImport: ['types', 'errors', 'async', 'delivery', 'ports', 'log', 'wire'],
    node: true,
    packages: ['@msgpack'],
  },
  group: {
    mayImport: [
      'async',
      'services',
      'types',
      'log',
      'paxos',
      'delivery',
      'inspect',
      'errors',
      'slab',
      'ports',
      'wire',
      'multicast',
      'view',
      'engine',
    ],
    node: true,
    packages: ['pino', '@msgpack'],
  },
  node: {
    mayImport: ['types', 'errors', 'slab', 'ports', 'wire', 'log'],
    node: true,
    packages: ['dgram-as-promised', 'koffi'],
  },
  sim: {
    mayImport: [
      'async',
      'services',
      'recipes',
      'types',
      'delivery',
      'errors',
      'slab',
      'ports',
      'group',
      'paxos',
      'wire',
      'log',
    ],
    node: true,
  },
  index: { mayImport: ['*'], node: true },
  // And the packages that a recipe serves, which are optional peers.
  recipes: {
    mayImport: ['async', 'services'],
    node: true,
    packages: ['tutti', '@msgpack', 'lru-cache', ...Object.keys(packageJson.peerDependencies)],
  },
  'log-directory': { mayImport: ['errors', 'ports', 'log', 'node'] },
  cli: { mayImport: [], node: true, packages: ['tutti', 'commander', 'pino'] },
}

/** Layers that may use clocks, timers and randomness. All others receive them as inputs. */
const CLOCK_LAYERS = new Set(['node', 'sim', 'cli', 'recipes'])
const BANNED = /\b(Date|performance|Math\.random|setTimeout|setInterval|setImmediate|process)\b\s*[.(]/

function filesUnder(folder: string): string[] {
  return readdirSync(join(root, folder)).flatMap(name => {
    const path = join(folder, name)
    if (name === 'generated') return []
    return statSync(join(root, path)).isDirectory() ? filesUnder(path) : path.endsWith('.ts') ? [path] : []
  })
}

function layerOf(path: string): string {
  const [first] = relative('src', path).split('/')
  return first.replace(/\.(ts|js)$/, '')
}

const sources = filesUnder('src').map(path => {
  const text = readFileSync(join(root, path), 'utf8')
  const code = text.replace(/\/\*[\s\S]*?\*\/|\/\/.*$/gm, '')
  const imports = [...code.matchAll(/(?:from|import)\s*\(?\s*'([^']+)'/g)].map(([, specifier]) => specifier)
  return { path, layer: layerOf(path), text, code, imports }
})

/** Describes a forbidden import; undefined if it is allowed. The tests below try the rules on invented imports. */
function fault(path: string, layer: string, specifier: string): string | undefined {
  const rule = RULES[layer]
  if (rule === undefined) return `${path}: no rule for the layer ${layer}`
  if (specifier.startsWith('node:')) {
    const isAllowed = Array.isArray(rule.node) ? rule.node.includes(specifier) : rule.node
    return isAllowed ? undefined : `${path} must not import ${specifier}`
  }
  if (!specifier.startsWith('.')) {
    const name = specifier.split('/')[0]
    return rule.packages?.includes(name) || layer === 'index' || specifier === 'protobufjs/minimal.js'
      ? undefined
      : `${path} must not import ${specifier}`
  }
  const target = join(dirname(path), specifier)
  const to = layerOf(target)
  if (to === layer) return rule.siblings === false ? `${path} must not import its sibling ${target}` : undefined
  return rule.mayImport.includes(to) || rule.mayImport.includes('*') ? undefined : `${path} must not import ${target}`
}

describe('architecture', () => {
  test('the search for sources finds them', () => {
    expect(sources.length).toBeGreaterThan(40)
  })

  test('a layer imports only the layers below it', () => {
    const faults = sources.flatMap(({ path, layer, imports }) =>
      imports.map(specifier => fault(path, layer, specifier)),
    )
    expect(faults.filter(Boolean)).toEqual([])
  })

  test('the rules refuse forbidden imports and allow the others', () => {
    expect(fault('src/engine/engine.ts', 'engine', '../driver.js')).toBeDefined()
    expect(fault('src/engine/engine.ts', 'engine', '../node/udp-network.js')).toBeDefined()
    expect(fault('src/engine/engine.ts', 'engine', 'node:dgram')).toBeDefined()
    expect(fault('src/multicast/repair.ts', 'multicast', './send-window.js')).toBeDefined()
    expect(fault('src/cli/chat.ts', 'cli', '../group.js')).toBeDefined()
    expect(fault('src/log/block.ts', 'log', 'node:fs')).toBeDefined()
    expect(fault('src/log/block.ts', 'log', 'node:zlib')).toBeUndefined()
    expect(fault('src/wire/header.ts', 'wire', '../engine/engine.js')).toBeDefined()
    // Paxos does not depend on groups, and the engine uses it only through membership.
    expect(fault('src/paxos/acceptor.ts', 'paxos', '../wire/view-codec.js')).toBeDefined()
    expect(fault('src/paxos/acceptor.ts', 'paxos', '../membership/membership.js')).toBeDefined()
    expect(fault('src/engine/engine.ts', 'engine', '../paxos/acceptor.js')).toBeDefined()
    expect(fault('src/membership/membership.ts', 'membership', '../engine/engine.js')).toBeDefined()
    expect(fault('src/membership/view-watch.ts', 'membership', '../paxos/quorum.js')).toBeUndefined()
    expect(fault('src/engine/engine.ts', 'engine', '../wire/header.js')).toBeUndefined()
  })

  test('only ports use clocks, timers and randomness', () => {
    const faults = sources.filter(
      ({ layer, code }) => !CLOCK_LAYERS.has(layer) && layer !== 'index' && BANNED.test(code),
    )
    expect(faults.map(({ path }) => path)).toEqual([])
    expect(BANNED.test('const now = Date.now()')).toBe(true)
  })

  test('every file is imported by another one', () => {
    const used = new Set(
      sources.flatMap(({ path, imports }) => imports.map(specifier => join(dirname(path), specifier))),
    )
    const commands = Object.values(packageJson.bin)
    const entries = Object.values(packageJson.exports).map(entry => (typeof entry === 'string' ? entry : entry.default))
    const starts = new Set([...commands, ...entries].map(path => path.replace(/^(\.\/)?dist\//, '')))
    const dead = sources
      .map(({ path }) => path.replace(/\.ts$/, '.js'))
      .filter(path => !used.has(path) && !starts.has(path))
    expect(dead).toEqual([])
  })

  test('no file has open tasks, skipped tests or silenced checks', () => {
    const all = ['src', 'test', 'bench', 'examples'].flatMap(filesUnder).filter(path => !path.endsWith('tidy.test.ts'))
    const open = /\b(TODO|FIXME|XXX)\b|@ts-ignore|@ts-expect-error|biome-ignore|\b(it|test|describe)\.(only|todo)\b/
    expect(all.filter(path => open.test(readFileSync(join(root, path), 'utf8')))).toEqual([])
  })
})
