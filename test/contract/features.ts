import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual as equal } from 'node:util'
import { type CursorMessage, type CursorSubscription, TopicBus } from 'tutti/bus'
import { leader } from 'tutti/leader'
import { ReplicatedMap } from 'tutti/map'
import { TuttiStore } from 'tutti/rate-limit'
import { runOnce } from 'tutti/run-once'
import { shards } from 'tutti/shards'
import { transactions } from 'tutti/transactions'
import { type Row, refused } from './row.js'
import { OUTAGE_MS } from './site.js'

const BY_REPLICATE = { byzantine: refused('`replicate`') }
const BY_SEND = { byzantine: refused('`send`') }
const NO_LOG = refused('the option `log`', 'ERR_TUTTI_OPTION')
const WITH_LOGS = { default: NO_LOG, servers: NO_LOG, ...BY_REPLICATE }

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)

/** Returns the next messages of a subscription, and leaves it open. */
async function take(subscription: CursorSubscription, count: number): Promise<CursorMessage[]> {
  const [iterator, messages] = [subscription[Symbol.asyncIterator](), []]
  while (messages.length < count) messages.push((await iterator.next()).value)
  return messages
}

/** Two indexes share each account. */
const LEDGER = {
  initial: () => ({ byOwner: {}, byNumber: {} }),
  apply({ byOwner, byNumber }, { owner, cents }) {
    if (owner) byOwner[owner] = byNumber[7] = { cents }
    else byNumber[7].cents += cents
  },
}

export const FEATURES: Row[] = [
  {
    promise: '[State machines](../guides/replicated-state.md) are equal at all members after one of them restarts',
    except: { serve: refused('a map') },
    async play(site) {
      await site.open()
      const copies = await site.each(group => group.replicate('ledger', LEDGER))
      await site.until(copies[0].send({ owner: 'ann', cents: 0 }))
      // Enough for a snapshot in every form.
      for (let i = 0; i < 5; i++) await site.until(copies[0].send({ cents: 10, note: 'n'.repeat(20_000) }))
      await site.run(500)
      site.kill('c')
      await site.until(site.boot('c'))
      copies[2] = await site.until(site.groups.c.replicate('ledger', LEDGER))
      await site.until(copies[2].send({ cents: 1_000 }))
      await site.run(500)
      return copies.every(({ state }) => state.byOwner.ann.cents === 1_050)
    },
  },
  {
    promise:
      '[Map entries](../guides/shared-map.md) with a `ttl` expire, even if the member that wrote them has crashed',
    except: { byzantine: refused('`delete`') },
    async play(site) {
      await site.open()
      const [a, b] = await site.each(group => ReplicatedMap.open(group, 'sessions'))
      await site.until(a.set('ann', 1, { ttl: 1_000 }))
      await site.runUntil(() => b.has('ann'))
      site.kill('a')
      await site.run(4_000)
      return !b.has('ann')
    },
  },
  {
    promise: 'A [leader](../guides/leader-and-lock.md) that crashes has exactly one successor',
    except: BY_REPLICATE,
    async play(site) {
      await site.open()
      const leaders: string[] = []
      const elections = site.all.map(group => leader(group, 'mail', () => void leaders.push(group.self.name)))
      await site.until(Promise.race([Promise.all(elections), site.sleep(1_000)]))
      await site.runUntil(() => leaders.length > 0)
      site.kill(leaders[0])
      await site.run(5_000)
      return leaders.length === 2
    },
  },
  {
    promise: 'The [shards](../guides/leader-and-lock.md#shared-jobs) of a crashed member move to the survivors',
    except: BY_REPLICATE,
    async play(site) {
      await site.open()
      const leases: { name: string; shard: number; signal: AbortSignal }[] = []
      const work = group =>
        shards(group, 'mail', 6, (shard, { signal }) => void leases.push({ name: group.self.name, shard, signal }))
      await site.until(Promise.race([Promise.all(site.all.map(work)), site.sleep(1_000)]))
      await site.runUntil(() => leases.some(({ name }) => name === 'c'))
      site.kill('c')
      await site.run(5_000)
      const running = leases.filter(({ name, signal }) => name !== 'c' && !signal.aborted)
      return equal(running.map(({ shard }) => shard).sort(), [0, 1, 2, 3, 4, 5])
    },
  },
  {
    promise: '[`runOnce`](api/run-once.md) succeeds at exactly one member',
    except: BY_REPLICATE,
    async play(site) {
      await site.open()
      return (await site.each(group => runOnce(group, 'invoice'))).filter(Boolean).length === 1
    },
  },
  {
    promise: 'A late subscriber gets the retained value of a [topic](../guides/topics.md)',
    except: { byzantine: refused('a map') },
    async play(site) {
      const [a, , c] = await site.open()
      await site.until(new TopicBus(a).publish('quotes.acme', 12, { retain: true }))
      site.kill('a')
      const { value } = await site.until(new TopicBus(c).subscribe('quotes.*')[Symbol.asyncIterator]().next())
      return value.data === 12
    },
  },
  {
    promise:
      'A subscription with [`from`](../guides/topics.md#resuming) resumes at its cursor after a power cut of all hosts',
    except: WITH_LOGS,
    async play(site) {
      const [a, , c] = await site.open()
      const subscription = new TopicBus(c).subscribe('line.*', { from: 'start' })
      const bus = new TopicBus(a)
      await site.until(Promise.all(upTo(10).map(i => bus.publish('line.1', i))))
      const stored = await site.until(take(subscription, 4))
      site.kill('abc', { losesPower: true })
      await site.until(site.boot('abc'))
      await site.until(new TopicBus(site.groups.b).publish('line.2', 10))
      const resumed = new TopicBus(site.groups.c).subscribe('line.*', { from: stored.at(-1)!.cursor })
      stored.push(...(await site.until(take(resumed, 7))))
      return equal(
        stored.map(({ data }) => data),
        upTo(11),
      )
    },
  },
  {
    promise: 'A subscription with `from` misses no message while the network of its member is down for a few seconds',
    except: WITH_LOGS,
    async play(site) {
      const [a, , c] = await site.open()
      const taking = take(new TopicBus(c).subscribe('line.*', { from: 'now' }), 4)
      const bus = new TopicBus(a)
      await site.until(bus.publish('line.1', 0))
      site.partition(site.on('c'))
      await site.until(bus.publish('line.1', 1))
      await site.run(OUTAGE_MS)
      await site.until(bus.publish('line.1', 2))
      await site.untilWhole()
      await site.until(bus.publish('line.1', 3))
      return equal(
        (await site.until(taking)).map(({ data }) => data),
        upTo(4),
      )
    },
  },
  {
    promise: 'A subscription with `from` that has stopped reading holds up no publisher, and gets every message later',
    except: WITH_LOGS,
    async play(site) {
      const [a, , c] = await site.open({ limits: { windowBytesMax: 16_384 } })
      const subscription = new TopicBus(c).subscribe('line.*', { from: 'now', highWaterMark: 2 })
      const [bus, { id }] = [new TopicBus(a), a.view]
      // More than a sender's window.
      const text = 'x'.repeat(1_000)
      if (!(await site.resolves(Promise.all(upTo(100).map(i => bus.publish('line.1', { i, text })))))) return false
      const messages = await site.until(take(subscription, 100))
      return (
        a.view.id === id &&
        equal(
          messages.map(({ data }) => data.i),
          upTo(100),
        )
      )
    },
  },
  {
    promise:
      '[Requests to a topic](../guides/topics.md#requests) are spread over its responders, and survive a restart of one',
    except: BY_REPLICATE,
    async play(site) {
      const [a, b, c] = await site.open()
      const caller = new TopicBus(a)
      const respond = group => new TopicBus(group).respond('name', () => group.self.name)
      const names = async () => (await site.until(Promise.all([1, 2].map(() => caller.request('name'))))).sort()
      for (const group of [b, c]) respond(group)
      const before = await names()
      await site.until(c.leave())
      const meanwhile = await names()
      site.kill('c')
      await site.until(site.boot('c'))
      respond(site.groups.c)
      await site.run(500)
      return equal([before, meanwhile, await names()].map(String), ['b,c', 'b,b', 'b,c'])
    },
  },
  {
    promise: '[`tell` and `ask`](../guides/messaging.md) reach a single member',
    except: BY_SEND,
    async play(site) {
      const [a, b] = await site.open()
      const told: string[] = []
      b.on('told', message => told.push(message.text())).on('request', request => request.reply('pong'))
      await site.until(a.tell('b', 'psst'))
      return (await site.until(a.ask('b', 'ping'))).text() === 'pong' && equal(told, ['psst'])
    },
  },
  {
    promise: 'A [call](../guides/voting.md) returns the right answer if one replica is wrong',
    except: BY_REPLICATE,
    async play(site) {
      const [a] = await site.open()
      await site.each((group, i) => group.answer(() => (i === 0 ? '25' : '30')))
      return (await site.until(a.call('price'))).text() === '30'
    },
  },
  {
    promise: 'A [stream](../guides/streams.md) reaches all receivers',
    except: BY_SEND,
    async play(site) {
      const [a, ...others] = await site.open()
      const content = 'x'.repeat(100_000)
      const received = others.map(group => new Promise(resolve => group.on('stream', stream => resolve(text(stream)))))
      await site.until(pipeline(Readable.from([content]), a.createWriteStream()))
      return (await site.until(Promise.all(received))).every(each => each === content)
    },
  },
  {
    promise: 'A [transaction](../guides/transactions.md) commits at all of its participants or at none',
    except: BY_REPLICATE,
    async play(site) {
      await site.open()
      const commits: string[] = []
      const prepare = (amount: number) => {
        if (amount > 10) throw new Error('too much')
      }
      const [a] = await site.each(group =>
        transactions(group, 'orders', { prepare, commit: () => void commits.push(group.self.name), abort() {} }),
      )
      await site.until(a.waitFor(['b', 'c']))
      await site.until(a.transaction({ b: 1, c: 1 }))
      const reason = await site.until(a.transaction({ b: 1, c: 11 }).catch(error => error.reason))
      await site.run(200)
      return reason === 'refused' && equal(commits.sort(), ['b', 'c'])
    },
  },
  {
    promise: "Each member sees the other members' [`meta`](../guides/messaging.md#presence)",
    except: { byzantine: refused('a map') },
    async play(site) {
      const [a] = await site.open({ meta: { zone: 1 } })
      return equal({ ...a.view.members.find(({ name }) => name === 'c')!.meta }, { zone: 1 })
    },
  },
  {
    promise: 'Processes share a [rate limit](../integrations/rate-limit.md)',
    async play(site) {
      const stores = (await site.open()).map(group => new TuttiStore(group))
      const isShared = () => stores.every(store => store.get('ann')?.totalHits === stores.length)
      await site.run(500)
      for (const store of stores) store.increment('ann')
      // Stores collect hits in real time.
      for (let i = 0; i < 20 && !isShared(); i++) await sleep(5).then(() => site.run(50))
      return isShared()
    },
  },
]
