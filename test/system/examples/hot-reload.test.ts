// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { ownGroup } from '../../cli/pipe-process.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { watchWarnings } from '../../warnings/warnings.js'

const root = join(import.meta.dirname, '../../..')
/** Vite's watcher ignores a change within 50 ms of the previous one to that file. */
const BETWEEN_EDITS_MS = 250

/** Vite resolves packages by itself, so the project gets a `tutti` that joins on loopback. */
function install(project: string): void {
  const folder = join(project, 'node_modules/tutti')
  mkdirSync(folder, { recursive: true })
  symlinkSync(join(root, 'node_modules/vite'), join(project, 'node_modules/vite'))
  const built = (entry: '.' | './map' | './leader') => `'${pathToFileURL(join(root, manifest.exports[entry].default))}'`
  const own = `interface: '127.0.0.1', port: ${ownGroup().at(-1)}, failureTimeoutMs: 30_000`
  const files = {
    'package.json': JSON.stringify({ name: 'tutti', type: 'module', exports: { '.': './index.js', './*': './*.js' } }),
    'index.js': `import * as tutti from ${built('.')}
      export const join = (group, options) => tutti.join(group, { ...options, ${own} })`,
    'map.js': `export * from ${built('./map')}`,
    'leader.js': `export * from ${built('./leader')}`,
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
}

test('edits under Vite leave one member, listener and leader', async () => {
  const project = mkdtempSync(join(tmpdir(), 'tutti-hot-reload-'))
  cpSync(join(root, 'examples/hot-reload'), project, { recursive: true })
  install(project)
  const server = spawn(process.execPath, ['dev.mjs'], { cwd: project, env: { ...process.env, PORT: '0' } })
  watchWarnings(server)
  const closed = once(server, 'close')
  onTestFinished(async () => {
    server.kill('SIGKILL')
    await closed
    rmSync(project, { recursive: true })
  })
  let output = ''
  for (const stream of [server.stdout, server.stderr])
    stream.on('data', text => {
      output += text
    })
  await expect.poll(() => output).toMatch(/on port \d+/)
  let requests = 0
  const get = async (path = '/') => {
    requests++
    return JSON.parse(await (await fetch(`http://127.0.0.1:${/on port (\d+)/.exec(output)![1]}${path}`)).text())
  }
  const edit = (file: string, change: (text: string) => string) =>
    writeFileSync(join(project, file), change(readFileSync(join(project, file), 'utf8')))
  const serve = async (version: string, change = (text: string) => text) => {
    await sleep(BETWEEN_EDITS_MS)
    edit('app.mjs', text => change(text).replace(/VERSION = '\w+'/, `VERSION = '${version}'`))
    await expect.poll(async () => (await get()).version).toBe(version)
  }

  const first = await get()
  expect(first).toEqual({ version: 'first', visits: 1, members: 1 })
  expectShown('docs/guides/developing.md', 'hot-reload', JSON.stringify(first))
  for (const version of ['second', 'third']) {
    if (version === 'third') edit('reload.mjs', text => `${text}// edited\n`)
    await serve(version)
    expect(await get(`/${version}`)).toEqual({ version, visits: requests, members: 1 })
    await expect.poll(() => output).toContain(`${version} version leads`)
    await expect.poll(() => output).toContain(`${version} version received /${version}`)
    expect(output.split(`received /${version}`)).toHaveLength(2)
  }

  // The control: without `keep`, an edit adds a member.
  await serve('naive', text => text.replace(/keep\('group', \(\) => (.*)\)\n/, '$1\n'))
  await expect.poll(async () => (await get()).members).toBe(2)
})
