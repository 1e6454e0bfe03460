// @module-tag soak

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../ports.js'

const PACKAGES = ['next@16.5.3', 'react@19.2.0', 'react-dom@19.2.0']
const BUILD_MS = 600_000

const root = join(import.meta.dirname, '../../..')
const temporary = mkdtempSync(join(tmpdir(), 'tutti-next-'))
const project = join(temporary, 'project')
const env = { ...process.env, NEXT_TELEMETRY_DISABLED: '1', NODE_ENV: undefined, NO_COLOR: '1' }
const NEXT = 'node_modules/next/dist/bin/next'

const run = (command: string, args: string[], cwd = project) =>
  execFileSync(command, args, { cwd, env, encoding: 'utf8', stdio: 'pipe' })

function edit(file: string, from: string, to: string): void {
  const text = readFileSync(join(project, file), 'utf8')
  expect(text).toContain(from)
  writeFileSync(join(project, file), text.replace(from, to))
}

beforeAll(() => {
  cpSync(join(root, 'examples/next'), project, { recursive: true })
  writeFileSync(join(project, 'package.json'), '{ "private": true }')
  const tarball = run('npm', ['pack', '--silent', '--ignore-scripts', '--pack-destination', temporary], root).trim()
  run('npm', ['install', '--no-audit', '--no-fund', join(temporary, tarball.split('\n').at(-1)!), ...PACKAGES])
  edit('app/shop.js', "join('shop', {", `join('shop', { interface: '127.0.0.1', port: ${freePort()},`)
}, BUILD_MS)
afterAll(() => rmSync(temporary, { recursive: true }))

async function serve(args: string[], cwd = project) {
  const PORT = `${freePort()}`
  const server = spawn(process.execPath, args, { cwd, env: { ...env, PORT, HOSTNAME: '127.0.0.1' } })
  const closed = once(server, 'close')
  onTestFinished(async () => {
    server.kill('SIGTERM')
    await closed
  })
  let output = ''
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', chunk => {
      output += chunk
    })
  await expect.poll(() => output).toContain('Ready')
  const get = (path: string, init?: RequestInit) =>
    fetch(`http://127.0.0.1:${PORT}${path}`, init).then(response => response.text())
  return { get, output: () => output }
}

/** The route and the page are in different bundles. The note is too large for a map to keep it as a string. */
async function expectShared({ get }: Awaited<ReturnType<typeof serve>>, note = 'x'.repeat(5_000)): Promise<void> {
  expect(await get('/note', { method: 'PUT', body: note })).toBe('{"members":1}')
  expect(await get('/')).toContain(`<p>${note}</p>`)
}

test('next dev keeps one member and one copy of tutti across an edit', { timeout: BUILD_MS }, async () => {
  const server = await serve([NEXT, 'dev', '--hostname', '127.0.0.1'])
  await expectShared(server)
  edit('app/page.js', "'No note'", "'Nothing yet'")
  edit('app/shop.js', 'export function', '// edited\nexport function')
  await expectShared(server, 'y'.repeat(5_000))
  expect(server.output()).not.toContain('TUTTI_')
})

test('a standalone build runs without the project, and has koffi', { timeout: BUILD_MS }, async () => {
  run(process.execPath, [NEXT, 'build'])
  const standalone = join(temporary, 'standalone')
  cpSync(join(project, '.next/standalone'), standalone, { recursive: true, verbatimSymlinks: true })
  const server = await serve(['server.js'], standalone)
  await expectShared(server)
  expect(server.output()).not.toContain('TUTTI_')
  const program = "console.log(typeof (await import('koffi')).default.load)"
  expect(run(process.execPath, ['--input-type=module', '-e', program], standalone)).toBe('function\n')
})

test('with only koffi outside the bundles, tutti names the remedy', { timeout: BUILD_MS }, async () => {
  edit('next.config.mjs', "['tutti']", "['koffi']")
  edit('app/page.js', 'import { shop }', "import { ReplicatedMap } from 'tutti/map'\nimport { shop }")
  edit('app/page.js', '  return', "  ;(await ReplicatedMap.open((await shop()).group, 'own')).close()\n  return")
  run(process.execPath, [NEXT, 'build'])
  const server = await serve(['server.js'], join(project, '.next/standalone'))
  await server.get('/note', { method: 'PUT', body: 'x' })
  await server.get('/')
  await expect.poll(server.output).toMatch(/two copies of tutti.*serverExternalPackages/)
})
