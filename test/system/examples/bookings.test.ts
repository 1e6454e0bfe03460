// @module-tag slow

import { execFile } from 'node:child_process'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { promisify } from 'node:util'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { temporaryDirectory } from '../../compat/loopback.js'
import { freePort } from '../../ports.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

/** The example as it was before version 2 of its rules. Inside the project, so that it can import tutti. */
function firstVersion(): string {
  const dir = mkdtempSync('build/bookings-')
  onTestFinished(() => rmSync(dir, { recursive: true }))
  cpSync('examples/bookings', dir, { recursive: true })
  const code = readFileSync(`${dir}/machine.mjs`, 'utf8')
  writeFileSync(`${dir}/machine.mjs`, code.replace('VERSION = 2', 'VERSION = 1').replace(/.*version >= 2.*\n/, ''))
  return `../${dir}/server.mjs`
}

test('bookings: keys and rules hold through an upgrade and the death of all', async () => {
  allowWarnings('TUTTI_MESSAGES_REMOVED')
  const [port, DATA] = [freePort(), temporaryDirectory()]
  const servers = {}
  const start = async (name, env = {}, file = 'bookings/server.mjs') => {
    const server = examples({ env: { PORT: '0', DATA, ...env }, join: { port, failureTimeoutMs: 10_000 } })(file, name)
    servers[name] = Object.assign(server, { url: `http://127.0.0.1:${(await server.shows(/on port (\d+)/))[1]}` })
  }
  const request = async (name, key, method, path, body) => {
    const response = await fetch(servers[name].url + path, { method, body, headers: { 'idempotency-key': key } })
    return { status: response.status, ...(await response.json()) }
  }
  const book = (name, key, count) => request(name, key, 'POST', '/bookings', JSON.stringify({ guest: 'ann', count }))
  const old = firstVersion()
  await Promise.all([...'abc'].map(name => start(name, {}, old)))
  const first = { status: 200, number: 1, guest: 'ann', count: 8 }
  expect([await book('a', 'first', 8), await book('b', 'first', 8)]).toEqual([first, first])
  expect([await book('a', 'bad', -1), await book('a', '', 1)]).toMatchObject([{ status: 400 }, { status: 400 }])

  for (const [RULES, status] of [
    ['1', 200],
    ['2', 409],
  ]) {
    for (const name of 'abc') {
      await servers[name].kill('SIGTERM')
      await start(name, { RULES })
      expect(await book(name, name + RULES, 1)).toMatchObject({ status })
    }
  }
  const verify = [
    'dist/src/cli/main.js',
    'state',
    'bookings',
    '--verify',
    '--interface',
    '127.0.0.1',
    '--port',
    `${port}`,
  ]
  const { stdout } = await promisify(execFile)(process.execPath, verify)
  expect(stdout).toMatch(/(show +[abc] +[0-9a-f]{16}\n){3}\nThe copies in this table are equal/)

  await Promise.all(Object.values(servers).map(server => server.kill()))
  await Promise.all([...'abc'].map(name => start(name, { RULES: '2', SEATS: '5' })))
  expect(await request('c', 'cancel', 'DELETE', '/bookings/1')).toEqual({ status: 200, refunded: 8 })
  expect([await book('c', 'first', 8), await book('c', 'last', 3)]).toMatchObject([first, { number: 5 }])
  expect(await request('c', '', 'GET', '/seats')).toEqual({ status: 200, free: 94 })
})
