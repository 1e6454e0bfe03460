import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { freePort } from '../../ports.js'
import ts from '../../typescript.js'

const root = join(import.meta.dirname, '../../..')
const entries = Object.entries(manifest.exports).flatMap(([path, entry]) =>
  typeof entry === 'string' ? [] : { name: `tutti${path.slice(1)}`, types: join(root, entry.types) },
)

let project: string
beforeEach(() => {
  project = mkdtempSync(join(tmpdir(), 'tutti-project-'))
})
afterEach(() => rmSync(project, { recursive: true }))

test('a project with "module": "commonjs" finds the types of every entry point', () => {
  mkdirSync(join(project, 'node_modules'))
  symlinkSync(root, join(project, 'node_modules/tutti'), 'junction')
  const options = { moduleResolution: ts.ModuleResolutionKind.Node10 }
  for (const { name, types } of entries) {
    const { resolvedModule } = ts.resolveModuleName(name, join(project, 'main.ts'), options, ts.sys)
    expect(resolvedModule?.resolvedFileName, `typesVersions for ${name}`).toBe(types)
  }
})

const [, banner] = /--banner:js="(.*)"/.exec(readFileSync(join(root, 'docs/operations/platforms.md'), 'utf8'))!

test.each([
  ['app.mjs', ['--format=esm', `--banner:js=${banner}`]],
  ['app.cjs', ['--format=cjs']],
])('a bundle of every entry point runs without other files: %s', { tags: 'slow' }, (file, format) => {
  const input = `
    ${entries.map(({ name }, i) => `export * as entry${i} from '${name}'`).join('\n')}
    import { join } from 'tutti'
    import { ReplicatedMap } from 'tutti/map'
    join('shop', { interface: '127.0.0.1', port: ${freePort()}, log: { dir: 'log' } }).then(async group => {
      const map = await ReplicatedMap.open(group, 'prices')
      await map.set('tea', 'cheap')
      console.log(map.get('tea'))
      await group.leave()
    })`
  // Without this project's tsconfig.json, the names resolve to the build.
  const flags = [
    '--bundle',
    '--platform=node',
    '--external:koffi',
    '--tsconfig-raw={}',
    `--outfile=${join(project, file)}`,
  ]
  execFileSync(join(root, 'node_modules/.bin/esbuild'), [...flags, ...format], { cwd: root, input, stdio: 'pipe' })
  expect(execFileSync(process.execPath, [file], { cwd: project, encoding: 'utf8', timeout: 60_000 })).toBe('cheap\n')
})
