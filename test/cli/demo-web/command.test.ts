import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { RUNS_MAX } from '../../../src/cli/demo/web/runs.js'
import { SimulatorThread } from '../../../src/cli/demo/web/simulator-thread.js'
import { DemoSite } from '../../../src/cli/demo/web/site.js'
import { CHAPTERS } from '../../../src/sim/diagram/chapters/index.js'
import { overture } from '../../../src/sim/diagram/overture.js'
import { PLAYGROUND } from '../../../src/sim/diagram/playground.js'
import { textOf } from '../../repo/docs/files.js'
import { observe } from '../../sim/diagram/facts.js'
import { runHere } from '../run-here.js'

const MAIN = join(import.meta.dirname, '../../../dist/src/cli/main.js')

test('--web serves the page on loopback until it is interrupted', { tags: 'slow' }, async () => {
  const child = spawn(process.execPath, [MAIN, 'demo', '--web', '0', '--seed', '7'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [output] = await once(child.stdout.setEncoding('utf8'), 'data')
  const [url] = /http:\S+/.exec(output)!
  expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/#seed=7$/)
  expect(await (await fetch(url)).text()).toContain('Production code in a simulated network')
  child.kill('SIGINT')
  expect(await once(child, 'close')).toEqual([0, null])
})

test.each([
  [[], 1],
  [['--seed', '7'], 7],
])('--web %j computes the first chapter before any page asks for it', async (args, seed) => {
  const call = vi.spyOn(SimulatorThread.prototype, 'call').mockResolvedValue(Buffer.from('[]'))
  const signals = vi.spyOn(process, 'once').mockReturnThis()
  onTestFinished(() => void vi.restoreAllMocks())
  const ended = runHere('demo', '--web', '0', ...args)
  const [, interrupt] = await vi.waitUntil(() => signals.mock.calls.find(([name]) => name === 'SIGINT'), 60_000)
  interrupt()
  expect(await ended).toMatchObject({ code: 0, stderr: '' })
  expect(call.mock.calls).toEqual([[{ name: 'chapter', request: { name: 'nacks', seed } }]])
})

test('the guide lists each chapter with its key and its name', () => {
  const rows = [...textOf('docs/guides/demo.md').matchAll(/^\| (\d) \| `(\w+)`/gm)]
  const listed = rows.map(([, key, name]) => `${key} ${name}`)
  expect(listed.sort()).toEqual([PLAYGROUND, ...CHAPTERS].map(({ name }, key) => `${key} ${name}`))
})

test('--svg draws the loss, the repair, the deliveries and the views of a real run', { tags: 'slow' }, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-svg-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  expect(await runHere('demo', '--svg', join(dir, 'a.svg'), '--seed', '5')).toMatchObject({ code: 0, stderr: '' })
  const svg = readFileSync(join(dir, 'a.svg'), 'utf8')
  const count = (name: string) => svg.match(new RegExp(`class="${name}"[^>]* data-lane`, 'g'))?.length
  const { facts } = await observe(() => overture.scripts.Overture(5))
  expect([facts.nacks, facts.repairs, Object.keys(facts.views).length]).toEqual([1, 1, 3])
  expect(['loss', 'packet nack', 'packet repair', 'view'].map(count)).toEqual([1, 1, 1, 3])
  expect(count('delivery')).toBe(Object.values(facts.deliveries).flat().length)
  expect(svg).toContain('flute is excluded')
})

test.each([
  [['--web', '70000'], 'It must be at most 65535'],
  [['--web', '--members', '4'], "cannot be used with option '--members <n>'"],
  [['--web', '--svg', 'a.svg'], 'cannot be used with'],
  [['--web', '--seed', 'x'], 'It must be a whole number'],
  [['--listen', '127.0.0.1'], "option '--listen' needs '--web'"],
  [['--seed', '3'], "option '--seed' needs '--web' or '--svg'"],
])('refuses %j', async (args, error) => {
  expect(await runHere('demo', ...args)).toMatchObject({ code: 2, stderr: expect.stringContaining(error) })
})

describe('the server', () => {
  const failures: Error[] = []
  const site = new DemoSite(error => failures.push(error))
  let port: number
  beforeAll(async () => {
    port = await site.listen('127.0.0.1', 0)
  })
  afterAll(() => {
    site.close()
    expect(failures).toEqual([])
  })

  async function ask(method: string, path: string, body: unknown = '', headers = {}): Promise<[number, string]> {
    const sent = request({
      host: '127.0.0.1',
      port,
      method,
      path,
      headers: { origin: `http://127.0.0.1:${port}`, ...headers },
    })
    const [response] = await once(sent.end(typeof body === 'string' ? body : JSON.stringify(body)), 'response')
    return [response.statusCode, await text(response)]
  }

  test('answers only its own page', async () => {
    expect(await ask('GET', '/', '', { host: 'demo.example' })).toEqual([403, 'Open this page by its IP address.\n'])
    expect((await ask('POST', '/contents', {}, { origin: 'http://demo.example' }))[0]).toBe(403)
    expect((await ask('POST', '/contents', {}))[0]).toBe(200)
    expect((await ask('GET', '/site.js'))[0]).toBe(404)
    expect((await ask('POST', '/constructor', {}))[0]).toBe(404)
    expect((await ask('PUT', '/'))[0]).toBe(405)
  })

  test('explains a bad request', async () => {
    const id = JSON.parse((await ask('POST', '/open', { seed: 1, members: 1 }))[1])
    const cases: [string, unknown, number, string][] = [
      ['/chapter', 'null', 400, 'JSON object'],
      ['/chapter', '{', 400, 'JSON object'],
      ['/chapter', ' '.repeat(65_537), 413, 'at most 65536 bytes'],
      ['/chapter', { name: 'coda', seed: 1 }, 400, 'there is no chapter named coda'],
      ['/chapter', { name: 'flush', seed: -1 }, 400, 'the seed must be a whole number'],
      ['/open', { seed: 1, members: '5' }, 400, 'members must be a whole number'],
      ['/advance', { id: 'x', toMs: 10, acts: [] }, 410, 'this run has ended'],
      ['/advance', { id, toMs: 60_000, acts: [] }, 400, 'at most 2000 ms ahead'],
      ['/advance', { id, toMs: 10, acts: [null] }, 400, 'an act has'],
    ]
    for (const [path, body, status, error] of cases)
      expect(await ask('POST', path, body)).toEqual([status, expect.stringContaining(error)])
  })

  test('computes a chapter once for a class, and answers other requests meanwhile', { tags: 'slow' }, async () => {
    const cached = await ask('POST', '/chapter', { name: 'flush', seed: 5 })
    const call = vi.spyOn(SimulatorThread.prototype, 'call')
    onTestFinished(() => call.mockRestore())
    site.prepare(5)
    const visits = Array.from({ length: 30 }, () => ask('POST', '/chapter', { name: 'nacks', seed: 5 }))
    expect((await ask('GET', '/'))[0]).toBe(200)
    expect((await ask('POST', '/contents', {}))[0]).toBe(200)
    expect(await ask('POST', '/chapter', { name: 'flush', seed: 5 })).toEqual(cached)
    expect(call.mock.settledResults).toMatchObject([{ type: 'incomplete' }])
    const answers = new Set((await Promise.all(visits)).map(answer => answer.join(' ')))
    expect([...answers]).toEqual([expect.stringMatching(/^200 \[\{"title":"With suppression"/)])
    expect(call).toHaveBeenCalledTimes(1)
  })

  test('ends the playground that has been idle for longest', { tags: 'slow' }, async () => {
    const open = async (replaces?: string) =>
      JSON.parse((await ask('POST', '/open', { seed: 1, members: 1, replaces }))[1])
    const advance = async (id: string, toMs: number) => (await ask('POST', '/advance', { id, toMs, acts: [] }))[0]
    const [busy, idle, replaced] = [await open(), await open(), await open()]
    await open(replaced)
    expect([await advance(busy, 10), await advance(replaced, 10)]).toEqual([200, 410])
    for (let i = 0; i < RUNS_MAX - 2; i++) await open()
    expect([await advance(busy, 20), await advance(idle, 10)]).toEqual([200, 410])
  })
})
