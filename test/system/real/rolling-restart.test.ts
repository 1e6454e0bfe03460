// @module-tag slow

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { expect, onTestFinished, test } from 'vitest'
import { killAll, PipeProcess } from '../../cli/pipe-process.js'
import { freePort } from '../../ports.js'
import { watchWarnings } from '../../warnings/warnings.js'

const INSTANCE = fileURLToPath(new URL('shop-instance.mjs', import.meta.url))
const NAMES = ['a', 'b', 'c']
const EVENTS = Array.from({ length: 50 }, (_, i) => i)

/** A client that makes 100 requests a second. `stop` resolves with their distinct replies and errors. */
async function gateway(port: number) {
  const group = await join('shop', { interface: '127.0.0.1', port, voter: false })
  const bus = new TopicBus(group)
  const outcomes: Promise<unknown>[] = []
  const load = setInterval(() => outcomes.push(bus.request('order', outcomes.length).catch(String)), 10)
  const stop = async () => {
    clearInterval(load)
    return new Set(await Promise.all(outcomes))
  }
  onTestFinished(() => stop().then(() => group.leave()))
  await expect.poll(() => outcomes.length).toBeGreaterThan(10)
  await Promise.all(outcomes)
  return { group, bus, stop }
}

test('a rolling restart with `leaveOn` fails no request, and loses no buffered event', async () => {
  const port = freePort()
  const start = async (name: string) => {
    const child = watchWarnings(spawn(process.execPath, [INSTANCE, name, String(port)]))
    onTestFinished(() => void child.kill('SIGKILL'))
    await once(child.stdout, 'data')
    return child
  }
  const instances = await Promise.all(NAMES.map(start))
  const { group, bus, stop } = await gateway(port)
  const records = await ReplicatedMap.open(group, 'records')
  for (const [i, name] of NAMES.entries()) {
    await Promise.all(EVENTS.map(event => bus.publish(`events.${name}`, event)))
    await expect.poll(() => records.has(`${name} 0`)).toBe(true)
    instances[i].kill('SIGTERM')
    expect(await once(instances[i], 'close')).toEqual([null, 'SIGTERM'])
    await records.sync()
    expect(EVENTS.filter(event => !records.has(`${name} ${event}`))).toEqual([])
    instances[i] = await start(name)
  }
  await expect.poll(() => instances.some(({ pid }) => pid === records.get('leader'))).toBe(true)
  expect(await stop()).toEqual(new Set(NAMES))
})

test('so does one of `tutti pipe`, which leaves before its program has read the events', async () => {
  const port = freePort()
  onTestFinished(killAll)
  const flags = `shop --interface 127.0.0.1 --port ${port} --servers 3 --map records`
  const start = async (name: string) => {
    const pipe = new PipeProcess(name, [...flags.split(' '), '--watch', name])
    pipe.on('event', ({ event, request }) => {
      if (event === 'request') setTimeout(() => pipe.command({ op: 'reply', request, data: name }), 50)
    })
    pipe.command({ op: 'subscribe', pattern: `events.${name}` })
    // A program that reads nothing cannot reply, and c will read nothing until its member has left.
    if (name !== 'c') pipe.command({ op: 'respond', pattern: 'order' })
    await Promise.all([pipe.first('subscribed'), pipe.first('map')])
    return pipe
  }
  const pipes = await Promise.all(NAMES.map(start))
  const { group, bus, stop } = await gateway(port)
  const records = await ReplicatedMap.open(group, 'records')
  const large = 'x'.repeat(50_000)
  for (const pipe of pipes) {
    const { name } = pipe
    pipe.pause()
    await Promise.all(EVENTS.flatMap(i => [bus.publish(`events.${name}`, large), records.set(`${name} ${i}`, large)]))
    pipe.kill('SIGTERM')
    if (name === 'c') await expect.poll(() => group.view.members.length).toBe(3)
    pipe.resume()
    expect(await pipe.ended).toBe(0)
    expect([pipe.of('publication').length, pipe.of('entry').length, pipe.events.at(-1).event]).toEqual([50, 50, 'left'])
    expect(pipe.stderr).not.toContain('TUTTI_MESSAGES_DROPPED')
    await start(name)
  }
  expect(await stop()).toEqual(new Set(['a', 'b']))
})
