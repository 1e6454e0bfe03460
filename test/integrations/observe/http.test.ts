import { createServer, type IncomingMessage, type RequestListener, type Server, type ServerResponse } from 'node:http'
import { createRequire } from 'node:module'
import type { AddressInfo } from 'node:net'
import type { Group, View } from 'tutti'
import { observe, observePage } from 'tutti/observe'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { membersOf, newWorld } from '../../setup/world.js'

/** Its types are in a package of their own. */
const express = createRequire(import.meta.url)('express')

let sim: ReturnType<typeof newWorld>
let servers: Server[] = []
beforeEach(() => {
  sim = newWorld()
})
afterEach(() => {
  for (const server of servers) server.close().closeAllConnections()
  servers = []
})

/** Serves on a free port, and returns a function that requests a path. */
async function serve(handler: RequestListener) {
  const server = createServer(handler)
  servers.push(server)
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  return (path: string, options?: RequestInit) => fetch(`http://127.0.0.1:${port}${path}`, options)
}

test('the view and the counters are those of the group', { tags: 'slow' }, async () => {
  const [a] = await membersOf(sim, ['a', 'b'])
  await sim.run(1_000)
  const get = await serve(observe(a))
  const view = (await (await get('/view')).json()) as View
  expect(view).toMatchObject({ group: 'orders', id: a.view.id, self: 'a', leader: 'a', hasQuorum: true })
  expect(view.members).toEqual(JSON.parse(JSON.stringify(a.view.members)))
  expect(await (await get('/stats')).json()).toEqual(a.stats())
  expect(await (await get('/metrics')).text()).toContain('tutti_members{group="orders"} 2\n')
})

test('/healthz is 503 without a quorum, and 200 with one', { tags: 'slow' }, async () => {
  const [a] = await membersOf(sim, ['a', 'b', 'c'])
  const get = await serve(observe(a))
  const status = async () => (await get('/healthz')).status
  expect(await status()).toBe(200)
  sim.partition(['a'], ['b', 'c'])
  await sim.run(2_000)
  expect(await status()).toBe(503)
  sim.heal()
  await sim.runUntil(() => a.hasQuorum)
  expect(await status()).toBe(200)
})

test('/healthz is 503 at a member whose disk hangs, and at the others if they wait for it', {
  tags: 'slow',
}, async () => {
  const [a, b, c] = await membersOf(sim, ['a', 'b', 'c'], { log: { dir: 'log', timeoutMs: 1_000 }, quorumMin: 2 })
  for (const group of [b, c]) group.on('disk', () => {}).on('waiting', () => {})
  const [getA, getC] = [await serve(observe(a)), await serve(observe(c))]
  const health = async (get: typeof getA) => get('/healthz').then(async it => `${it.status} ${await it.text()}`.trim())
  const hang = async (name: string) => {
    sim.disk(name, 'log').hang()
    a.offer('one')
    await sim.run(4_000)
  }
  await hang('c')
  expect([await health(getA), await health(getC)]).toEqual(['200 ok', "503 the disk of this member's log is hung"])
  expect(await (await getC('/metrics')).text()).toContain('tutti_disk_fault{group="orders",fault="hung"} 1\n')
  await hang('b')
  expect(await health(getA)).toBe('503 the group waits for the disk of b')
  expect(await (await getA('/metrics')).text()).toContain('tutti_awaited_disks{group="orders"} 1\n')
  for (const name of ['b', 'c']) sim.disk(name, 'log').resume()
  await sim.run(4_000)
  expect([await health(getA), await health(getC)]).toEqual(['200 ok', '200 ok'])
})

describe('a member that is not in the group', () => {
  test('is not healthy before it has joined, and after it has left', async () => {
    let joined = (_: Group): void => {}
    const get = await serve(observe(new Promise(resolve => (joined = resolve))))
    const health = async () => (await get('/healthz')).text()
    expect(await health()).toBe('this member has not joined the group yet\n')
    const [a] = await membersOf(sim, ['a'])
    joined(a)
    await Promise.resolve()
    expect(await health()).toBe('ok\n')
    await sim.until(a.leave())
    const answer = await get('/healthz')
    expect([answer.status, await answer.text()]).toEqual([503, 'this member has left the group\n'])
  })

  test('is not healthy if it has left before it is observed', async () => {
    const [a] = await membersOf(sim, ['a'])
    await sim.until(a.leave())
    const [get, getPage] = [await serve(observe(a)), await serve(observePage(a))]
    const answers = await Promise.all([get('/view'), get('/metrics'), get('/events'), getPage('/events')])
    expect(answers.map(({ status }) => status)).toEqual([503, 503, 503, 503])
  })

  test('reports why it could not join', async () => {
    const get = await serve(observe(Promise.reject(new Error('no such interface'))))
    await Promise.resolve()
    expect(await (await get('/view')).text()).toBe('this member could not join the group: no such interface\n')
  })
})

describe('requests', () => {
  test('other paths are not found, and nothing can be written', async () => {
    const [a] = await membersOf(sim, ['a'])
    const get = await serve(observe(a))
    expect((await get('/constructor')).status).toBe(404)
    expect((await get('//')).status).toBe(404)
    expect((await get('/view', { method: 'POST' })).status).toBe(405)
    expect((await get('/view?pretty')).status).toBe(200)
  })

  test('in Express, the page has its own folder, and other handlers follow', async () => {
    const [a] = await membersOf(sim, ['a'])
    const app = express().use('/group', observe(a))
    app.use((_request: IncomingMessage, response: ServerResponse) => void response.end('another handler'))
    const get = await serve(app)
    const page = await get('/group')
    expect(new URL(page.url).pathname).toBe('/group/')
    expect(await page.text()).toContain('<!doctype html>')
    expect((await get('/group/healthz')).status).toBe(200)
    expect(await (await get('/group/other')).text()).toBe('another handler')
  })

  test('a page receives overviews, also a second one, until the member leaves', { tags: 'slow' }, async () => {
    const [a] = await membersOf(sim, ['a', 'b'])
    const get = await serve(observe(a))
    const open = async () => {
      const { body } = await get('/events')
      const reader = body!.pipeThrough(new TextDecoderStream()).getReader()
      const { value } = await reader.read()
      return { reader, overview: JSON.parse(value!.replace('data: ', '')) }
    }
    const [first, second] = [await open(), await open()]
    expect(first.overview).toEqual(second.overview)
    expect(first.overview.views[0].members).toMatchObject([
      { name: 'a', rank: 0 },
      { name: 'b', rank: 1 },
    ])
    await sim.until(a.leave())
    for (const { reader } of [first, second]) {
      while (!(await reader.read()).done);
    }
  })
})
