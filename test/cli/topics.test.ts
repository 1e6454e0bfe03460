// @module-tag slow

import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { expect, onTestFinished, test } from 'vitest'
import { DemoPlayer } from '../../src/cli/demo/stage.js'
import { freePort } from '../ports.js'
import { runTutti } from './pipe-process.js'

async function market() {
  const port = freePort()
  const group = await join('market', {
    name: 'a',
    interface: '127.0.0.1',
    port,
    failureTimeoutMs: 10_000,
    waiting() {},
  })
  onTestFinished(() => group.leave())
  return { bus: new TopicBus(group), where: ['market', '--interface', '127.0.0.1', '--port', String(port)] }
}

test('a pipe publishes and subscribes', async () => {
  const { bus, where } = await market()
  await bus.publish('q.a', { cents: 300n }, { retain: true })
  const pipe = new DemoPlayer('p', where)
  onTestFinished(() => pipe.kill())
  const exchange = async (command: object, name: string) => {
    const from = pipe.events.length
    const answer = () => pipe.events.slice(from).find(({ event }) => event === name)
    pipe.command(command)
    await expect.poll(answer).toBeDefined()
    return answer()!
  }

  expect(await exchange({ op: 'subscribe', pattern: 'q.*', overflow: 'latest' }, 'publication')).toMatchObject({
    ...{ pattern: 'q.*', topic: 'q.a', from: 'a', retained: true, dropped: 0 },
    data: { cents: '300' },
  })
  const own = await exchange({ op: 'publish', topic: 'q.b', data: [1, null], retain: true }, 'publication')
  expect(own).toMatchObject({ topic: 'q.b', from: 'p', retained: false, data: [1, null] })
  for (const [bad, code] of [
    [{ op: 'subscribe', pattern: 'q.*' }, 'COMMAND'],
    [{ op: 'subscribe', pattern: '>.q' }, 'OPTION'],
    [{ op: 'unsubscribe', pattern: 'q' }, 'COMMAND'],
    [{ op: 'publish', topic: 'q.a' }, 'COMMAND'],
    [{ op: 'publish', data: 1 }, 'COMMAND'],
    [{ op: 'publish', topic: 'q.a', data: 1, retain: true, order: 'fifo' }, 'OPTION'],
  ] as const)
    expect(await exchange({ ...bad, id: 'bad' }, 'error')).toMatchObject({ id: 'bad', code: `ERR_TUTTI_${code}` })
  await exchange({ op: 'unsubscribe', pattern: 'q.*' }, 'unsubscribed')
  await exchange({ op: 'clear', topic: 'q.a' }, 'cleared')
  expect(await exchange({ op: 'publish', topic: 'q.c', data: 1, id: '7' }, 'published')).toMatchObject({ id: '7' })
  expect(pipe.events.filter(({ event }) => event === 'publication')).toHaveLength(2)
  expect((await bus.subscribe('>').next()).value).toMatchObject({ topic: 'q.b', data: [1, null] })
})

test('tutti state prints retained values', async () => {
  const { bus, where } = await market()
  const state = (...args: string[]) => runTutti(['state', ...where, ...args])
  await bus.publish('q.\x1b[2J', { cents: 300n }, { retain: true })
  await bus.publish('news', 'none', { retain: true })
  expect((await state('--topics')).stdout).toBe("'q.\\x1B[2J' => { cents: 300n }\n'news' => 'none'\n")
  expect(JSON.parse((await state('--topics', '*', '--json')).stdout)).toEqual({
    topic: 'news',
    data: 'none',
    from: 'a',
  })
  expect(await state('--topics', '--bus', 'other')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining("no bus 'other'"),
  })
  expect(await state('--topics', 'q..a')).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('none of them empty'),
  })
})
