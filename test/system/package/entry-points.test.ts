import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { API, ModuleKind } from 'typescript/sync'
import { afterEach, beforeEach, expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { freePort } from '../../ports.js'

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
  using api = new API({ cwd: project })
  const resolver = api.createModuleResolver({ module: ModuleKind.CommonJS })
  for (const { name, types } of entries) {
    const { resolvedModule } = resolver.resolveModuleName(name, project, ModuleKind.CommonJS)
    expect(resolvedModule?.resolvedFileName, name).toBe(types)
  }
})

// Before TypeScript 6, "module": "commonjs" ignores `exports`.
test('`types` and `typesVersions` name the same declarations as `exports`', () => {
  const subpaths = Object.entries(manifest.typesVersions['*']).map(([path, files]) => [`tutti/${path}`, files] as const)
  const mapped = [['tutti', [manifest.types]] as const, ...subpaths].flatMap(([name, files]) =>
    files.map(file => ({ name, types: join(root, file) })),
  )
  expect(new Set(mapped)).toEqual(new Set(entries))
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
