// @module-tag slow

// Real ports, because the simulator runs all turns in one context.
import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Group, type JoinOptions, join, openObserver } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { MQEmitterTutti } from 'tutti/mqemitter'
import { shards } from 'tutti/shards'
import { transactions } from 'tutti/transactions'
import { afterAll, type ExpectStatic, test } from 'vitest'
import { freeRange } from '../ports.js'

const storage = new AsyncLocalStorage<string>()
/** The call that passes the callback. All other code of a scene runs as a 'stranger'. */
const own = <T>(call: () => T): T => storage.run('own', call)

interface Stage {
  /** That of the test. The global one fails whenever a concurrent test has just ended. */
  readonly expect: ExpectStatic
  readonly port: number
  member(name: string, options?: JoinOptions): Promise<Group>
  /** Returns a callback that records its context under that name. */
  spy<T = undefined>(name: string, result?: T): () => T
}

interface Scene {
  /** The callbacks that run in the context of their call, and in that of `join`. */
  readonly own?: string[]
  readonly join?: string[]
  play(stage: Stage): Promise<unknown>
}

const SCENES: Record<string, Scene> = {
  'the options of join': {
    join: ['snapshot', 'chunks', 'restore', 'logger', 'peers'],
    async play({ member, spy }) {
      function* chunks() {
        yield spy('chunks', 'state')()
      }
      const restore = async (parts: AsyncIterable<Buffer>) => {
        for await (const _ of parts) spy('restore')()
      }
      const state = { snapshot: spy('snapshot', chunks()), restore }
      const options = { state, logger: { info: spy('logger'), warn: spy('logger') }, peers: spy('peers', '127.0.0.1') }
      const a = await member('a', options)
      a.internals.warn('TUTTI_TEST', 'a warning')
      void (async () => {
        for await (const _ of a);
      })()
      await member('b', options)
    },
  },
  'the listeners of a group': {
    join: ['view', 'message', 'batch', 'told', 'request', 'report', 'error', 'left', 'abort'],
    async play({ member, spy }) {
      const a = await member('a')
      for (const event of ['view', 'message', 'batch', 'told', 'request', 'report', 'error', 'left'] as const)
        a.on(event, spy(event))
      a.signal.addEventListener('abort', spy('abort'))
      a.once('message', () => Promise.reject(new Error('a mistake'))).on('request', request => request.reply('yes'))
      await a.send('hello', { safe: true })
      const b = await member('b')
      const reported = new Promise(resolve => a.once('report', resolve).survey())
      await Promise.all([b.tell('a', 'psst'), b.ask('a', 'well?'), reported])
      await a.leave()
    },
  },
  'the listener of a channel whose messages have waited': {
    join: ['message'],
    async play({ member, spy }) {
      const channel = (await member('a')).channel('news')
      await channel.send('hello', { safe: true })
      channel.on('message', spy('message'))
    },
  },
  'a listener after another one has used enterWith': {
    join: ['message'],
    async play({ member, spy }) {
      const a = await member('a')
      await a.once('message', () => storage.enterWith('entered')).send('first', { safe: true })
      await a.on('message', spy('message')).send('second')
    },
  },
  'an observer': {
    own: ['report'],
    async play({ member, port, spy }) {
      const { name } = await member('a')
      const observer = await own(() => openObserver(name, { interface: '127.0.0.1', port }))
      await new Promise(resolve => observer.on('report', spy('report')).on('report', resolve).survey())
      await observer.close()
    },
  },
  'the handler of calls': {
    own: ['handler'],
    async play({ member, spy }) {
      const a = await member('a')
      await own(() => a.answer(spy('handler', 'yes')))
      await a.call('well?', { electorateMin: 1 })
    },
  },
  streams: {
    own: ['finish'],
    join: ['stream', 'data', 'end'],
    async play({ member, spy }) {
      const [a, b] = [await member('a'), await member('b')]
      a.on('stream', spy('stream')).on('stream', stream => stream.on('data', spy('data')).on('end', spy('end')))
      const stream = own(() => b.createWriteStream())
      stream.on('finish', spy('finish')).end('bytes')
    },
  },
  'a state machine': {
    own: ['initial', 'apply', 'snapshot', 'restore', 'decoder', 'write', 'end'],
    join: ['change'],
    async play({ member, spy }) {
      function* snapshot() {
        yield spy('snapshot', Buffer.from('state'))()
      }
      const machine = { initial: spy('initial', {}), apply: spy('apply'), snapshot }
      const restore = spy('restore', {})
      const decoder = spy('decoder', { write: spy('write'), end: spy('end', {}) })
      for (const [name, how] of Object.entries({ a: { restore }, b: { restore }, c: { decoder } })) {
        const group = await member(name)
        const replica = await own(() => group.replicate('state', { ...machine, ...how }))
        await replica.on('change', spy('change')).send(1)
      }
    },
  },
  'a map': {
    own: ['update', 'updateMany', 'if'],
    join: ['change', 'clear'],
    async play({ member, spy }) {
      const map = await ReplicatedMap.open(member('a'), 'map')
      map.on('change', spy('change')).on('clear', spy('clear'))
      await Promise.all([
        map.update('key', () => 0),
        own(() => map.update('key', spy('update', 1))),
        own(() => map.updateMany(['key'], spy('updateMany', [2]))),
        own(() => map.delete('key', { if: spy('if', true) })),
      ])
      await map.clear()
    },
  },
  'a contended lock': {
    own: ['work', 'refused'],
    async play({ member, spy }) {
      const a = await member('a')
      await Promise.all([
        lock(a, 'lock', () => sleep(10)),
        own(() => lock(a, 'lock', spy('work'))),
        own(() => lock(a, 'lock', spy('refused'), { ifAvailable: true })),
      ])
    },
  },
  'leaders and shards': {
    own: ['leader', 'shard', 'lease'],
    async play({ expect, member, spy }) {
      const a = await member('a')
      const signals: AbortSignal[] = []
      void own(() => leader(a, 'leader', ({ signal }) => signals.push(spy('leader', signal)())))
      void own(() => shards(a, 'shards', 1, (_, { signal }) => signals.push(spy('shard', signal)())))
      await expect.poll(() => signals.length).toBe(2)
      for (const signal of signals) signal.addEventListener('abort', spy('lease'))
      await a.leave()
    },
  },
  'a participant': {
    own: ['recover', 'prepare', 'commit', 'abort'],
    async play({ expect, member, spy }) {
      const a = await member('a')
      const prepare = (isValid: boolean) => spy('prepare', isValid)() || Promise.reject(new Error('no'))
      const participant = { prepare, recover: spy('recover', []), commit: spy('commit'), abort: spy('abort') }
      const bank = await own(() => transactions(a, 'bank', participant))
      await bank.transaction({ a: true })
      await expect(bank.transaction({ a: false })).rejects.toThrow()
    },
  },
  'a bus': {
    own: ['subscriber'],
    async play({ member, spy }) {
      const bus = new TopicBus(await member('a'))
      own(() => bus.subscribe('news', spy('subscriber')))
      await bus.publish('news', 1)
    },
  },
  'an mqemitter': {
    own: ['done'],
    join: ['listener'],
    async play({ member, spy }) {
      const emitter = new MQEmitterTutti(await member('a'))
      emitter.on('news', (_, done) => spy('listener', done)()())
      own(() => emitter.emit({ topic: 'news' }, spy('done')))
    },
  },
}

// An enabled storage slows down all later promises of this process.
afterAll(() => storage.disable())

test.concurrent.for(Object.entries(SCENES))('the context of %s', async ([, scene], { expect, onTestFinished }) => {
  const seen: Record<string, Set<string | undefined>> = {}
  const port = freeRange()
  const stage: Stage = {
    expect,
    port,
    async member(name, options) {
      const all = { name, interface: '127.0.0.1', port, failureTimeoutMs: 30_000, ...options }
      const group = await storage.run('join', () => join(`context-${port}`, all))
      onTestFinished(() => group.leave())
      return group
    },
    spy: (name, result) => () => {
      seen[name] = (seen[name] ?? new Set()).add(storage.getStore())
      return result!
    },
  }
  await storage.run('stranger', () => scene.play(stage))
  const expected = (['own', 'join'] as const).flatMap(at => scene[at]?.map(name => [name, new Set([at])]) ?? [])
  await expect.poll(() => Object.keys(seen)).toHaveLength(expected.length)
  expect(seen).toEqual(Object.fromEntries(expected))
})
