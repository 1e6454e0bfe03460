import { once } from 'node:events'
import { isDeepStrictEqual as equal } from 'node:util'
import { TopicBus } from 'tutti/bus'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { transactions } from 'tutti/transactions'
import { expect } from 'vitest'
import { damageFile, logFilesOf } from '../../campaigns/damage.js'
import type { CrashOptions } from '../../src/sim/simulation.js'
import { allowWarnings } from '../warnings/warnings.js'
import { type Row, refused, reported } from './row.js'
import { OUTAGE_MS, SAFE, type Site } from './site.js'

const POSSIBLE_LOSS = reported('TUTTI_POSSIBLE_LOSS')
const EXCLUDED = reported('TUTTI_EXCLUDED')
const WAITS = reported('TUTTI_WAITING')
const SLOW_READER = reported('TUTTI_SLOW_READER')
const NO_SERVERS = refused('`servers`', 'ERR_TUTTI_OPTION')
const NO_LOG = refused('the option `log`', 'ERR_TUTTI_OPTION')

/** Whether the majority has all that anybody confirms while `separate` keeps c away from it. */
async function confirmsOnOneSide(site: Site, separate: 'partition' | 'reject'): Promise<boolean> {
  await site.open()
  await site.until(site.confirm('c', 'before'))
  const stop = site.keepSending('abc')
  await site.run(2_000)
  site[separate](site.on('c'))
  const before = site.confirmed.length
  await site.run(OUTAGE_MS)
  expect(site.confirmed.length).toBeGreaterThan(before + 10)
  await site.untilWhole()
  await stop()
  return site.haveConfirmed('ab')
}

/** Whether c confirms a safe message by itself, after the others have ended in that way. */
async function confirmsAlone(site: Site, how: CrashOptions): Promise<boolean> {
  const [, , c] = await site.open()
  const others = site.form.apps.replace('c', '')
  await site.run(2_000)
  site.kill(others, how)
  await site.run(1_500)
  const sending = site.confirm('c', 'alone')
  const isConfirmed = (await site.resolves(sending)) && site.confirmed.includes('alone')
  await site.until(Promise.all([site.boot(others), sending]))
  await site.untilWhole()
  expect(await site.resolves(c.send('together', SAFE))).toBe(true)
  return isConfirmed
}

/** Lets c stop reading while a sends far more than a window, and then lets c read again. */
async function stopReading(site: Site): Promise<{ haveSendersWaited: boolean; hasEveryMessage: boolean }> {
  allowWarnings('TUTTI_SLOW_READER')
  const [, , c] = await site.open({ limits: { windowBytesMax: 16_384, heldBytesMax: 65_536 } })
  const reader = c[Symbol.asyncIterator]()
  void reader.next()
  const count = 30
  const send = async () => {
    for (let i = 0; i < count; i++) await site.confirm('a', `${i}`.padEnd(50_000), {})
  }
  const sending = send()
  await site.run(2 * OUTAGE_MS)
  // A sender that is merely slow would make progress.
  const sent = site.confirmed.length
  await site.run(2 * OUTAGE_MS)
  const haveSendersWaited = sent < count && site.confirmed.length === sent
  await reader.return!()
  await site.until(sending)
  await site.untilWhole()
  await site.run(OUTAGE_MS)
  // The iterator has taken the first message.
  return { haveSendersWaited, hasEveryMessage: equal(site.texts.c, site.confirmed.slice(1)) }
}

export const GUARANTEES: Row[] = [
  {
    promise: "Each sender's messages arrive once and in order, even if packets are lost, duplicated or reordered",
    async play(site) {
      const [a] = await site.open()
      const texts = Array.from({ length: 20 }, (_, i) => `${i}`.padEnd(i * 200))
      site.impair({ loss: 0.1, duplicate: 0.1, reorder: 0.1 })
      await site.until(Promise.all(texts.map(text => a.send(text))))
      await site.runUntil(() => site.all.every(({ self }) => site.texts[self.name].length >= texts.length))
      return site.all.every(({ self }) => equal(site.texts[self.name], texts))
    },
  },
  {
    promise: 'With causal order, an answer never arrives before its question',
    except: { byzantine: refused('total order') },
    async play(site) {
      const [a, b] = await site.open({ order: 'causal' })
      site.impair({ delayMs: [50, 50] }, { from: 'a', to: 'c' })
      b.once('message', () => b.send('answer'))
      await site.until(a.send('question'))
      await site.run(500)
      return equal(site.texts.c, ['question', 'answer'])
    },
  },
  {
    promise:
      'With total order, the survivors of a crash continue, and deliver the same sequence with every safe message',
    async play(site) {
      await site.open()
      site.impair({ loss: 0.05 })
      site.keepSending('a')
      const stop = site.keepSending('bc')
      await site.run(501)
      site.kill('a')
      await site.run(200)
      await stop()
      return (
        site.haveConfirmed('bc') && equal(site.texts.b, site.texts.c) && site.resolves(site.groups.b.send('on', SAFE))
      )
    },
  },
  {
    promise: 'Topic messages and changes of a state machine share one order, even while a member takes a snapshot',
    needs: 'state machines',
    except: { serve: refused('a map') },
    async play(site) {
      await site.open()
      const machine = { initial: () => Array(60_000).fill(0), apply: (counts: number[]) => void counts[0]++ }
      const [a, b, c] = site.all
      const copies = await site.until(Promise.all([a, b].map(group => group.replicate('count', machine))))
      const buses = [a, b].map(group => new TopicBus(group))
      const lags: number[] = []
      for (const [i, bus] of buses.entries())
        void (async () => {
          for await (const { data } of bus.subscribe('count')) lags.push(data - copies[i].state[0])
        })()
      await site.until(copies[0].send(1))
      const opening = c.replicate('count', machine)
      const announce = async (i: number) => {
        for (let round = 0; round < 10; round++)
          await copies[i].send(1).then(() => buses[i].publish('count', copies[i].state[0], SAFE))
      }
      await site.until(Promise.all([opening, announce(0), announce(1)]))
      await site.run(500)
      return lags.length === 40 && lags.every(lag => lag <= 0)
    },
  },
  {
    promise: 'A member whose network is down for a few seconds misses no message of `group.send`',
    spansHosts: true,
    except: { default: EXCLUDED, servers: EXCLUDED, serve: EXCLUDED },
    async play(site) {
      await site.open()
      const stop = site.keepSending('ac', {})
      site.partition(['c'])
      await site.run(OUTAGE_MS)
      await site.untilWhole()
      await stop()
      return site.haveConfirmed()
    },
  },
  {
    promise: 'A member whose network is down for a few seconds misses no message of a channel',
    spansHosts: true,
    except: { default: EXCLUDED, servers: EXCLUDED, logs: EXCLUDED, serve: EXCLUDED },
    async play(site) {
      const [a, b, c] = (await site.open()).map(group => group.channel('news', { receive: false }))
      const texts: string[] = []
      c.on('message', message => texts.push(message.text()))
      site.partition(['c'])
      await site.run(OUTAGE_MS)
      await site.until(a.send('during', { order: 'total' }))
      await site.untilWhole()
      await site.until(b.send('after', { order: 'total' }))
      await site.runUntil(() => texts.includes('after'))
      return equal(texts, ['during', 'after'])
    },
  },
  {
    promise: 'A member misses no message when its IP address changes',
    spansHosts: true,
    async play(site) {
      await site.open()
      const stop = site.keepSending('ac', { order: 'total' })
      for (const name of site.on('c')) site.move(name)
      await site.run(2_000)
      await stop()
      return site.haveConfirmed()
    },
  },
  {
    promise: 'Only one side of a network partition commits safe messages',
    spansHosts: true,
    except: { default: NO_SERVERS },
    play: site => confirmsOnOneSide(site, 'partition'),
  },
  {
    promise: 'Only one side commits, even if a firewall rejects packets so that the other side appears to have exited',
    spansHosts: true,
    except: { default: NO_SERVERS },
    play: site => confirmsOnOneSide(site, 'reject'),
  },
  {
    promise: 'A lock has only one holder, even if a firewall rejects packets',
    spansHosts: true,
    except: { default: NO_SERVERS, byzantine: refused('`replicate`') },
    async play(site) {
      const [a, , c] = await site.open()
      await site.each(group => lock(group, 'door', () => {}))
      const holders = new Set<AbortSignal>()
      let holdersMax = 0
      const hold = async ({ signal }) => {
        holders.add(signal)
        holdersMax = Math.max(holdersMax, holders.size)
        await Promise.race([site.sleep(2 * OUTAGE_MS), once(signal, 'abort')])
        holders.delete(signal)
      }
      const first = lock(c, 'door', hold)
      await site.runUntil(() => holders.size === 1)
      const calls = Promise.allSettled([first, lock(a, 'door', hold), lock(c, 'door', hold)])
      await site.run(2_000)
      site.reject(site.on('c'))
      await site.run(OUTAGE_MS)
      expect(holders.size, 'the majority grants the lock again').toBeGreaterThan(0)
      await site.untilWhole()
      await site.until(calls)
      return holdersMax === 1
    },
  },
  {
    promise: 'A process that starts behind a partition does not create a second group',
    spansHosts: true,
    except: { default: NO_SERVERS },
    async play(site) {
      await site.open()
      await site.until(site.confirm('c', 'before'))
      site.kill('c')
      await site.until(site.confirm('a', 'of the group'))
      site.partition(site.on('c'))
      const late = site.boot('c').then(() => site.confirm('c', 'of the newcomer'))
      await site.run(3_000)
      await site.untilWhole()
      await site.until(late)
      await site.run(100)
      return site.haveConfirmed('ab')
    },
  },
  {
    promise: 'A majority that restarts behind a partition does not give a new message an `index` that was already used',
    spansHosts: true,
    except: { default: NO_SERVERS },
    async play(site) {
      const [a] = await site.open()
      const [others, indexes] = [site.form.apps.slice(1), [] as number[]]
      a.once('message', ({ index }) => indexes.push(index!))
      await site.until(site.confirm('b', 'before'))
      await site.run(500)
      site.partition(site.on('a'))
      site.kill(others)
      const sending = site.boot(others).then(() => {
        site.groups.b.on('message', message => message.text() === 'after' && indexes.push(message.index!))
        return site.confirm('b', 'after')
      })
      await site.run(OUTAGE_MS)
      await site.untilWhole()
      await site.until(sending)
      return indexes[1] > indexes[0]
    },
  },
  {
    promise: 'The last survivor still commits safe messages after all other processes were killed',
    except: { servers: WAITS, logs: WAITS, serve: WAITS, byzantine: WAITS },
    play: site => confirmsAlone(site, {}),
  },
  {
    promise: 'The last survivor still commits safe messages after all other hosts went silent, as in a power cut',
    spansHosts: true,
    except: { default: NO_SERVERS, servers: WAITS, logs: WAITS, serve: WAITS, byzantine: WAITS },
    play: site => confirmsAlone(site, { isSilent: true }),
  },
  {
    promise: 'A paused member keeps its application state (the `state` option) while all others restart',
    needs: '`state` option',
    except: { serve: refused('a map', 'ERR_TUTTI_OPTION') },
    async play(site) {
      await site.open({ hasState: true })
      const others = site.form.apps.replace('c', '')
      await site.until(site.confirm('a', 'order'))
      await site.run(500)
      site.pause('c', 2 * OUTAGE_MS)
      await site.run(OUTAGE_MS)
      site.kill(others)
      await site.run(500)
      const restarting = site.boot(others)
      await site.run(OUTAGE_MS)
      await site.until(restarting)
      await site.untilWhole()
      return site.haveConfirmed()
    },
  },
  {
    promise: 'A member that was paused never aborts a transaction that the others have committed',
    needs: 'transactions',
    except: { byzantine: refused('`replicate`') },
    async play(site) {
      await site.open()
      const outcomes: string[] = []
      const open = (name: string) =>
        transactions(site.groups[name], 'orders', {
          prepare: (ms: number) => site.sleep(ms),
          commit: () => outcomes.push('commit'),
          abort: () => outcomes.push('abort'),
        })
      const [orders] = await site.until(Promise.all([...'ac'].map(open)))
      await site.run(2_000)
      const call = orders.transaction({ a: 50, c: 1 })
      await site.run(30)
      site.pause('c', 2 * OUTAGE_MS)
      await site.until(call)
      await site.run(OUTAGE_MS)
      site.kill('ab')
      await site.until(Promise.all([site.boot('ab').then(() => open('a')), site.sleep(2 * OUTAGE_MS)]))
      await site.untilWhole()
      return outcomes.includes('commit') && !outcomes.includes('abort')
    },
  },
  {
    promise: 'A committed write survives if all hosts crash and restart, one at a time',
    async play(site) {
      await site.open()
      const [map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
      await site.until(map.set('pears', 7))
      const found: unknown[] = []
      for (const host of site.form.apps) {
        site.kill(host)
        await site.until(site.boot(host))
        found.push((await site.until(ReplicatedMap.open(site.groups[host], 'stock'))).get('pears'))
      }
      return found.every(count => count === 7)
    },
  },
  {
    promise: 'A client keeps its map if all servers crash and start again with empty disks',
    needs: 'clients',
    except: { logs: POSSIBLE_LOSS, serve: POSSIBLE_LOSS, byzantine: refused('a listed member') },
    async play(site) {
      allowWarnings('TUTTI_STATE_DISCARDED')
      await site.open()
      const byzantine = site.form.optionsOf('a').byzantine && {
        key: 'client',
        members: { a: 'a', b: 'b', c: 'c', client: 'client' },
      }
      if (site.form.isOneHost) site.shareAddress('client', 'a')
      const client = await site.join('orders', { name: 'client', byzantine, voter: false, receive: false })
      const maps = [...site.all, client].map(group => ReplicatedMap.open(group, 'stock'))
      const map = (await site.until(Promise.all(maps))).at(-1)!
      await site.until(map.set('pears', 7))
      site.kill(site.form.apps)
      for (const name of site.on(site.form.apps)) site.disk(name, 'log').files.clear()
      await site.until(site.boot(site.form.apps))
      await site.each(group => ReplicatedMap.open(group, 'stock'))
      await site.run(OUTAGE_MS)
      await site.until(map.sync())
      return map.get('pears') === 7
    },
  },
  {
    promise: 'A write or a message survives a power cut of all hosts, and `send` accepts `durable: true`',
    except: { default: NO_LOG, servers: NO_LOG },
    async play(site) {
      const [a] = await site.open()
      const [map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
      await site.until(Promise.all([a.send('ordered', { durable: true }), map.set('pears', 7)]))
      await site.until(a.send('paid'))
      site.kill(site.form.apps, { losesPower: true })
      await site.until(site.boot(site.form.apps))
      const maps = await site.each(group => ReplicatedMap.open(group, 'stock'))
      const isReplayed = site.all.every(({ hasLog, self }) => !hasLog || site.texts[self.name].includes('paid'))
      return isReplayed && maps.every(map => map.get('pears') === 7)
    },
  },
  {
    promise: 'A server with a damaged log fetches a new copy from the other servers',
    except: { default: NO_LOG, servers: NO_LOG },
    async play(site) {
      allowWarnings('TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED')
      const [a] = await site.open()
      const [map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
      for (let i = 1; i <= 7; i++)
        await site.until(Promise.all([a.send(`${i}`, { durable: true }), map.set('pears', i)]))
      await site.run(500)
      site.kill('c')
      const disk = site.disk(site.serverOn('c'), 'log')
      damageFile(disk, logFilesOf(disk).at(-1)!, 'corrupted', 0.1)
      await site.until(site.boot('c'))
      return (await site.until(ReplicatedMap.open(site.groups.c, 'stock'))).get('pears') === 7
    },
  },
  {
    promise: 'Senders wait for a member that has stopped reading, for as long as it takes',
    except: { logs: SLOW_READER, serve: SLOW_READER, byzantine: reported('TUTTI_DEGRADED') },
    play: async site => (await stopReading(site)).haveSendersWaited,
  },
  {
    promise: 'A member that has stopped reading gets every message of `group.send` once it reads again',
    except: { serve: SLOW_READER },
    // With logs, the reader is excluded, and catches up afterwards.
    play: async site => (await stopReading(site)).hasEveryMessage,
  },
  {
    promise: 'Maps stop growing before the servers run out of memory',
    async play(site) {
      allowWarnings('TUTTI_MEMORY')
      await site.open()
      const [map] = await site.each(group => ReplicatedMap.open(group, 'stock'))
      await site.until(map.set('pears', 7))
      for (const host of site.form.apps) site.memory[site.serverOn(host)].reach(0.9)
      await site.run(1_100)
      return (await site.until(map.set('plums', 1).catch(({ code }) => code))) === 'ERR_TUTTI_MEMORY'
    },
  },
]
