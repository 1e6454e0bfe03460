// @module-tag slow

import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const root = join(import.meta.dirname, '../../..')

/** An invented source tree: the modules from which each file imports a type. */
const TREE = {
  index: ['./group/group.js', './log/block.js'],
  'group/group': ['./channel.js', '../services/a.js', '../runtime/a.js'],
  'group/channel': ['./group.js'],
  'group/leaf': [],
  'services/a': ['../group/leaf.js', './machines/a.js'],
  'services/machines/a': ['../msgpack/a.js', '../replica/a.js'],
  'services/msgpack/a': [],
  'services/replica/a': [],
  'runtime/a': ['../services/a.js', '../protocol/multicast/a.js', '../protocol/membership/leases/pledges.js'],
  'protocol/membership/leases/pledges': ['../failure/a.js', '../quorum/a.js'],
  'protocol/membership/failure/a': [],
  'protocol/membership/quorum/a': [],
  'protocol/multicast/a': ['./b.js'],
  'protocol/multicast/b': [],
  'log/block': ['node:zlib', 'node:fs', 'pino', './scan.js'],
  'log/scan': ['./block.js'],
  'cli/main': ['tutti', '../../campaigns/a.js'],
  'recipes/bus': ['../integrations/graphql.js', './bus/a.js'],
  'recipes/bus/a': ['../../integrations/graphql.js'],
  'integrations/graphql': [],
  'sim/a': ['../../campaigns/b.js'],
  '../campaigns/a': ['../src/sim/a.js', '../src/protocol/multicast/b.js'],
  '../campaigns/b': [],
  'unknown/a': ['node:fs'],
}

test('the import rules find each kind of violation', () => {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-imports-'))
  onTestFinished(() => rmSync(cwd, { recursive: true }))
  for (const name of ['.dependency-cruiser.mjs', 'package.json', 'scripts'])
    cpSync(join(root, name), join(cwd, name), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(cwd, 'node_modules'))
  for (const [name, imports] of Object.entries(TREE)) {
    const path = join(cwd, `src/${name}.ts`)
    mkdirSync(dirname(path), { recursive: true })
    writeFileSync(path, imports.map((from, i) => `import type { T${i} } from '${from}'\n`).join(''))
  }
  const { stdout } = spawnSync('node_modules/.bin/depcruise', ['src', '--output-type=json'], { cwd, encoding: 'utf8' })
  const violations: { rule: { name: string }; from: string }[] = JSON.parse(stdout).summary.violations
  expect(violations.map(({ rule, from }) => `${rule.name} ${from}`).sort()).toEqual([
    'adapters-of-bus src/recipes/bus/a.ts',
    'cycle src/log/block.ts',
    'layer-campaigns campaigns/a.ts',
    'layer-log src/log/block.ts',
    'layer-log src/log/block.ts',
    'layer-runtime src/runtime/a.ts',
    'layer-services src/services/a.ts',
    'layer-sim src/sim/a.ts',
    'membership-leases src/protocol/membership/leases/pledges.ts',
    'multicast-sibling src/protocol/multicast/a.ts',
    'orphan src/unknown/a.ts',
    'services-machines src/services/machines/a.ts',
    'unknown-layer src/unknown/a.ts',
  ])
})
