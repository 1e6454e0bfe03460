// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { createInterface } from 'node:readline'
import { type JoinOptions, join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { loopback } from '../compat/loopback.js'
import { killAll, MAIN, PipeProcess, runTutti } from './pipe-process.js'

afterEach(killAll)

async function shop(own: JoinOptions = {}) {
  const options = loopback()
  const group = await join('shop', { ...options, ...own, name: 'a' })
  onTestFinished(() => group.leave())
  const where = ['shop', '--interface', '127.0.0.1', '--port', `${options.port}`]
  const tutti = (command: string, args: string[], input = '') => runTutti([command, ...where, ...args], { input })
  return { group, bus: new TopicBus(group), where, tutti }
}

test('tutti pub sends JSON as a value, and other text as a string', async () => {
  const { bus, tutti } = await shop()
  const seen: unknown[] = []
  bus.subscribe('>', { callback: ({ topic, data }) => seen.push([topic, data]) })
  for (const [args, input] of [[['a', '{"n":1}']], [['b', 'two words']], [['c', '-'], '[1]\n']])
    expect(await tutti('pub', args, input)).toEqual({ code: 0, stdout: '', stderr: '' })
  for (const args of [
    ['d', '{n:1}'],
    ['d.*', '1'],
  ])
    expect(await tutti('pub', args)).toMatchObject({ code: 2 })
  expect(seen).toEqual([
    ['a', { n: 1 }],
    ['b', 'two words'],
    ['c', [1]],
  ])
})

test('tutti sub prints retained values and then messages, and keeps control characters from the terminal', async () => {
  const { bus, tutti } = await shop()
  await tutti('pub', ['q.old', '1', '--retain'])
  const feed = setInterval(() => bus.publish('q.\x1b[2J', { cents: 3n }), 50)
  onTestFinished(() => clearInterval(feed))
  const { code, stdout } = await tutti('sub', ['q.*', '--count', '2'])
  expect([code, stdout.includes('\x1b')]).toEqual([0, false])
  expect(stdout).toMatch(/^q\.old 1\nq\.\S+ \{"cents":"3"\}\n$/)
  const [line] = (await tutti('sub', ['q.old', '--count', '1', '--json'])).stdout.split('\n')
  expect(JSON.parse(line)).toMatchObject({ topic: 'q.old', data: 1, retained: true })
})

test.for([
  { hasLogs: true, lines: ['n 1', 'n 2'], code: 0 },
  { hasLogs: false, lines: ['n 0', 'n 2'], code: 1 },
])('tutti sub continues after a stall, with logs: $hasLogs', async ({ hasLogs, lines, code }) => {
  const dir = await mkdtempDisposable(`${tmpdir()}/tutti-`)
  onTestFinished(() => dir.remove())
  const { group, bus, where } = await shop(hasLogs ? { log: { dir: dir.path } } : {})
  await bus.publish('n', 0, { retain: true })
  const sub = spawn(process.execPath, [MAIN, 'sub', ...where, 'n', '--count', '3'])
  onTestFinished(() => void sub.kill('SIGKILL'))
  const closed = once(sub, 'close')
  const output = createInterface({ input: sub.stdout })[Symbol.asyncIterator]()
  expect((await output.next()).value).toBe('n 0')
  sub.kill('SIGSTOP')
  await expect.poll(() => group.view.members.length).toBe(1)
  await bus.publish('n', 1)
  sub.kill('SIGCONT')
  const { value: first } = await output.next()
  await bus.publish('n', 2)
  expect([first, (await output.next()).value]).toEqual(lines)
  expect(await closed).toEqual([code, null])
})

test('tutti sub holds back no line of a slow feed or of a burst, and ends cleanly at a signal', async () => {
  const { bus, where } = await shop()
  await bus.publish('n', 0, { retain: true })
  const sub = spawn(process.execPath, [MAIN, 'sub', ...where, 'n'])
  onTestFinished(() => void sub.kill('SIGKILL'))
  const lines = createInterface({ input: sub.stdout })[Symbol.asyncIterator]()
  expect((await lines.next()).value).toBe('n 0')
  for (const length of [1, 1, 9_000]) {
    const expected = Array.from({ length }, (_, i) => `n ${i}`)
    const published = Promise.all(expected.map((_, i) => bus.publish('n', i)))
    const printed: string[] = []
    while (printed.length < length) printed.push((await lines.next()).value)
    expect(printed).toEqual(expected)
    await published
  }
  sub.kill('SIGTERM')
  expect(await once(sub, 'close')).toEqual([0, null])
})

test('tutti request prints the reply, or fails with one line', async () => {
  const { bus, tutti } = await shop()
  bus.respond('price.pear', count => ({ cents: 30 * count }))
  bus.respond('price.fig', () => Promise.reject(new Error('sold out')))
  expect(await tutti('request', ['price.pear', '2'])).toEqual({ code: 0, stdout: '{"cents":60}\n', stderr: '' })
  for (const [args, code, text] of [
    [['price.fig'], 1, 'sold out.*ERR_TUTTI_ANSWER'],
    [['price.*'], 2, 'wildcard'],
  ])
    expect(await tutti('request', args)).toEqual({ code, stdout: '', stderr: expect.stringMatching(text) })
})

test('tutti request reports the timeout that was given, although the join has used a part of it', async () => {
  const { bus, tutti } = await shop()
  bus.respond('price.fig', async (_, { signal }) => void (await once(signal, 'abort')))
  const ended = await Promise.all(['price.kiwi', 'price.fig'].map(topic => tutti('request', [topic, '--timeout', '4'])))
  expect(ended).toEqual([
    { code: 1, stdout: '', stderr: expect.stringMatching(/has appeared within 4 s\. .*\(ERR_TUTTI_NO_LISTENER\)\n$/) },
    { code: 1, stdout: '', stderr: expect.stringMatching(/no reply from a within 4 s \(ERR_TUTTI_TIMEOUT\)\n$/) },
  ])
})

test('tutti pub fails if no group is running, and creates none', async () => {
  const args = ['pub', 'shop', 'a', '1', '--interface', '127.0.0.1', '--port', `${loopback().port}`, '--timeout', '1']
  expect(await runTutti(args)).toMatchObject({ code: 1, stdout: '' })
})

test('a pipe makes and answers requests', async () => {
  const { bus, where } = await shop()
  const pipe = new PipeProcess('p', where)
  bus.respond('double', n => 2 * n)
  pipe.command({ op: 'request', topic: 'double', data: 21, id: '1' })
  expect(await pipe.first('replied')).toMatchObject({ id: '1', data: 42 })
  pipe.command({ op: 'request', topic: 'nobody', timeoutMs: 50, id: '2' })
  expect(await pipe.first('error')).toMatchObject({ id: '2', code: 'ERR_TUTTI_NO_LISTENER' })

  pipe.command({ op: 'respond', pattern: 'price.*' })
  const replies = ['pear', 'fig', 'kiwi'].map(fruit => bus.request(`price.${fruit}`, [2]).catch(e => e.cause.message))
  await pipe.until(() => pipe.of('request').length === 3)
  const [pear, fig] = pipe.of('request')
  expect(pear).toMatchObject({ from: 'a', pattern: 'price.*', topic: 'price.pear', data: [2] })
  pipe.command({ op: 'reply', request: pear.request, data: { cents: 60 } })
  pipe.command({ op: 'reply', request: fig.request, error: 'sold out' })
  pipe.endInput()
  expect(await Promise.all(replies)).toEqual([{ cents: 60 }, 'sold out', "the program's input has ended"])
  expect(await pipe.ended).toBe(0)
})

test('tutti pub keeps a retained value if the input is empty', async () => {
  const { bus, tutti } = await shop()
  await bus.publish('q', 1, { retain: true })
  const refusal = { code: 2, stderr: expect.stringContaining('standard input is empty') }
  expect(await tutti('pub', ['q', '-', '--retain'], '')).toMatchObject(refusal)
  expect((await bus.subscribe('q').next()).value.data).toBe(1)
  expect(await tutti('pub', ['q', '""', '--retain'])).toMatchObject({ code: 0, stderr: '' })
  expect(await tutti('pub', ['q', '-'], '')).toMatchObject({ code: 0, stderr: '' })
})
