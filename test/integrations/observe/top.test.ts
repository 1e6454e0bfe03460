// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { get } from 'node:http'
import { fileURLToPath } from 'node:url'
import type { Overview } from 'tutti/observe'
import { afterEach, expect, test } from 'vitest'
import { killAll, ownGroup, PipeProcess, runTutti } from '../../cli/pipe-process.js'
import { freeRange } from '../../ports.js'

/** `tutti top` and groups of real processes. */

afterEach(killAll)

async function start(names: readonly string[], where: readonly string[]): Promise<PipeProcess[]> {
  const members = names.map(name => new PipeProcess(name, [...where, '--expect', String(names.length), '--stay']))
  await Promise.all(members.map(member => member.first('view')))
  return members
}

const look = async (where: readonly string[]): Promise<Overview> =>
  JSON.parse((await runTutti(['top', ...where, '--json'])).stdout)

const namesIn = ({ views }: Overview) =>
  views.map(({ members }) =>
    members
      .map(({ name }) => name)
      .toSorted()
      .join(' '),
  )

test('top shows the members and their counters, and joins no group', async () => {
  const where = ownGroup()
  const [a, b] = await start(['a', 'b'], where)
  a.send('hello', '1')
  await b.first('message')
  const overview = await look(where)
  expect(namesIn(overview)).toEqual(['a b'])
  const delivered = overview.views[0].members.map(({ report }) => report?.counters.messagesIn)
  expect(delivered).toEqual([1, 1])
  const { code, stdout } = await runTutti(['top', ...where])
  expect(stdout).toMatch(/: 2 members in view \d+, rates per second\n\n {2}member by rank +sent +delivered/)
  expect(stdout).toMatch(/^ {2}[ab] \(leader, sequencer\) +0 +0/m)
  expect(stdout).toMatch(/^ {2}member +address +vote +version\n {2}[ab] +127\.0\.0\.1:\d+ +yes +\d+\.\d+\.\d+$/m)
  expect(stdout).not.toContain('\x1b')
  expect(code).toBe(0)
  expect(a.of('view').at(-1).members).toHaveLength(2)
  b.kill('SIGKILL')
  await a.until(() => a.of('view').at(-1).members.length === 1)
  expect(namesIn(await look(where))).toEqual(['a'])
})

test('top names the member that does not read, with the remedy', async () => {
  const where = ownGroup()
  const [a, b] = await start(['a', 'b'], where)
  b.pause()
  const large = 'x'.repeat(60_000)
  for (let i = 0; i < 300; i++) a.send(large, `${i}`)
  await a.first('blocked')
  const { stdout } = await runTutti(['top', ...where])
  expect(stdout).toMatch(/^b has not read the messages of the group\.\nWaiting: a\. Look there/m)
  expect(stdout).toMatch(/^! b /m)
})

test('without multicast, top sends to the peers', async () => {
  const [group] = ownGroup()
  const ports = [freeRange(), freeRange()]
  const peers = ['--interface', '127.0.0.1', '--peers', ports.map(port => `127.0.0.1:${port}`).join()]
  const members = ports.map(
    own => new PipeProcess(`m${own}`, [group, ...peers, '--port', String(own), '--expect', '2', '--stay']),
  )
  await Promise.all(members.map(member => member.first('view')))
  expect(namesIn(await look([group, ...peers]))).toEqual([
    ports
      .map(port => `m${port}`)
      .toSorted()
      .join(' '),
  ])
})

test('top fails if no member answers', async () => {
  const { code, stdout } = await runTutti(['top', ...ownGroup()])
  expect(stdout.replaceAll('\n', ' ')).toMatch(/^No member of test-.* answers\. Pass --peers .*`tutti probe` tests/)
  expect(code).toBe(1)
})

test('top --web serves the page', async () => {
  const where = ownGroup()
  await start(['a'], where)
  const main = fileURLToPath(new URL('../../../dist/src/cli/main.js', import.meta.url))
  const top = spawn(process.execPath, [main, 'top', ...where, '--web', '0'])
  const [line] = await once(top.stdout, 'data')
  const url = String(line).trim()
  expect(await (await fetch(url)).text()).toContain('<!doctype html>')
  const [rebound] = await once(get(`${url}events`, { headers: { host: 'other.example' } }), 'response')
  expect(rebound.resume().statusCode).toBe(403)
  const { body } = await fetch(`${url}events`)
  for await (const event of body!) {
    expect(Buffer.from(event).toString()).toContain('"name":"a"')
    break
  }
  const second = await runTutti(['top', ...where, '--web', new URL(url).port])
  expect(second).toMatchObject({ code: 1, stderr: expect.stringContaining('EADDRINUSE') })
  top.kill()
  await once(top, 'close')
})
