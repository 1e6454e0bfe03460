// @module-tag slow

// Members whose files were deleted write their logs again from memory.
import type { Waiting } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { SeededRandom } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { logFilesOf, replaceFile } from '../../../campaigns/damage.js'
import { FORMS, type Form } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'
import { LoggedWorld } from '../../setup/logged-world.js'
import { EVERY_CASE, SOAK } from '../../tier.js'
import { allowWarnings, warningsOf } from '../../warnings/warnings.js'

allowWarnings('TUTTI_HISTORY_SHORT', 'TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED', 'TUTTI_WAITING')

const log = { dir: 'log' }
const ALL_FORMS: Record<string, Form> = {
  logs: FORMS.logs,
  serve: FORMS.serve,
  byzantine: {
    ...FORMS.byzantine,
    optionsOf: key => ({ log, byzantine: { ...FORMS.byzantine.optionsOf(key).byzantine, checkpointBytes: 131_072 } }),
  },
  'one server': { title: '', apps: 'a', optionsOf: () => ({ servers: 1, log }) },
  'logs without servers': { title: '', apps: 'abc', optionsOf: () => ({ log, expect: 1, quorumMin: 1 }) },
}
const SUM = {
  initial: () => ({ sum: 0 }),
  apply(state: { sum: number }, n: number) {
    state.sum += n
  },
}

class Shop extends Site {
  maps!: ReplicatedMap<string, unknown>[]
  readonly waits: Waiting[] = []

  static async open(form: Form, options = {}, seed = 1): Promise<Shop> {
    const shop = new Shop(form, seed)
    await shop.open({ waiting: waiting => shop.waits.push(waiting), ...options })
    shop.maps = await shop.each(group => ReplicatedMap.open(group, 'stock'))
    await shop.until(shop.maps[0].set('apples', 1))
    return shop
  }

  erase(hosts = this.form.apps, pattern = /./): void {
    for (const disk of [...hosts].map(host => this.disk(this.serverOn(host), 'log')))
      for (const file of [...disk.files.keys()]) if (pattern.test(file)) replaceFile(disk, file, undefined)
  }

  /** Cuts the power of all hosts, and returns the map with which they start again. */
  async restart(): Promise<Record<string, unknown>> {
    this.kill(this.form.apps, { losesPower: true })
    await this.until(this.boot(this.form.apps))
    this.maps = await this.each(group => ReplicatedMap.open(group, 'stock'))
    return Object.fromEntries(this.maps[0])
  }

  get diskFaults(): unknown[] {
    return this.all.map(group => group.stats().diskFault)
  }
}

describe.each(Object.entries(ALL_FORMS))('%s', (_, form) => {
  test('R27, B53: a write is confirmed only once the logs are whole, however slow the disks are', async () => {
    const shop = await Shop.open(form)
    shop.erase()
    for (const host of form.apps) shop.disk(shop.serverOn(host), 'log').syncDelayMs = 200
    await shop.run(1_100)
    await shop.until(shop.maps[0].set('pears', 2))
    const rewritten = (await warningsOf('TUTTI_LOG_REPLACED')).length
    expect(2 * rewritten).toBeGreaterThan(form.apps.length)
    await shop.run(3_000)
    expect(await shop.restart()).toEqual({ apples: 1, pears: 2 })
  })

  test('an idle group survives several cleanups in a row', async () => {
    const shop = await Shop.open(form)
    for (let i = 0; i < 4; i++) {
      shop.erase()
      await shop.run(3_000)
    }
    expect(await shop.restart()).toEqual({ apples: 1 })
  })

  test('a group that has restarted from checkpoints keeps its messages, states and later writes', async () => {
    const shop = await Shop.open(form, { hasState: form.dedicated === undefined })
    const hasCode = form.dedicated === undefined
    for (let i = 0; i < 20; i++) await shop.until(shop.confirm('a', `order ${i}`))
    if (hasCode && form !== ALL_FORMS.byzantine) await shop.each(group => group.checkpoint())
    await shop.until(shop.maps[0].set('pears', 2))
    await shop.restart()
    const sums = hasCode ? await shop.each(group => group.replicate('sum', SUM)) : []
    if (hasCode) await shop.until(sums[0].send(5))
    await shop.run(500)
    shop.erase()
    await shop.run(3_000)
    await shop.until(shop.maps[0].set('plums', 3))
    expect(await shop.restart()).toEqual({ apples: 1, pears: 2, plums: 3 })
    if (!hasCode) return
    expect((await shop.each(group => group.replicate('sum', SUM)))[0].state).toEqual({ sum: 5 })
    expect(shop.texts.a).toEqual(shop.confirmed)
  })

  test('cleanups at random times under load lose no write', async () => {
    // A cleanup can take the file of a checkpoint that is being written.
    allowWarnings('TUTTI_CHECKPOINT_FAILED')
    for (let seed = 1; seed <= (SOAK ? 30 : EVERY_CASE ? 2 : 1); seed++) {
      const random = new SeededRandom(seed)
      const hasState = form.dedicated === undefined
      const shop = await Shop.open(form, { hasState }, seed)
      const stopSending = shop.keepSending(form.apps)
      const written: Record<string, unknown> = { apples: 1 }
      let isWriting = true
      const writers = shop.maps.map(async (map, writer) => {
        for (let i = 0; isWriting; i++) {
          const [key, value] = [`${writer} ${i % 40}`, `${i}`.padEnd(random.below(3_000))]
          await Promise.all([map.set(key, value), shop.sleep(random.between(0, 100))])
          written[key] = value
        }
      })
      for (let i = 0; i < 4; i++) {
        await shop.run(random.pick([10, 300, 1_000, 3_000]) * random.between(0.5, 1.5))
        const hosts = [...form.apps].filter(() => random.chance(0.8)).join('')
        shop.erase(hosts, random.pick([/./, /./, /seg$/]))
      }
      await shop.run(5_000)
      isWriting = false
      await shop.until(Promise.all(writers))
      await stopSending()
      expect(await shop.restart(), `seed ${seed}`).toEqual(written)
      await shop.run(1_000)
      if (hasState) expect(shop.haveConfirmed(), `seed ${seed}`).toBe(true)
    }
  })
})

test('a large state of a Byzantine group survives', async () => {
  const shop = await Shop.open(ALL_FORMS.byzantine)
  for (let i = 0; i < 45; i++) await shop.until(shop.maps[0].set(`${i}`, 'x'.repeat(50_000)))
  shop.erase()
  await shop.run(3_000)
  expect(Object.keys(await shop.restart())).toHaveLength(46)
})

describe.each(['logs', 'one server'])('if memory lacks something (%s)', name => {
  const form = ALL_FORMS[name]

  async function expectWait(shop: Shop, obstacle: string): Promise<{ write: Promise<unknown> }> {
    shop.erase()
    await shop.run(2_100)
    const write = shop.maps[0].set('pears', 2)
    expect(await shop.resolves(write)).toBe(false)
    await shop.run(10_000)
    expect(shop.waits.at(-1)).toMatchObject({ reason: 'log', remedy: expect.stringContaining(obstacle) })
    expect([shop.maps[0].get('apples'), shop.diskFaults]).toEqual([1, shop.all.map(() => 'damaged')])
    return { write }
  }

  test('writes wait without the option state, and the servers begin no empty group', async () => {
    const shop = await Shop.open(form)
    await shop.until(shop.confirm('a', 'order'))
    await expectWait(shop, 'the option `state` is missing')
    shop.kill(form.apps)
    await expect(shop.until(shop.boot(form.apps))).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
  })

  test('writes wait for a closed state', async () => {
    const shop = await Shop.open(form)
    const sums = await shop.each(group => group.replicate('sum', SUM))
    await shop.until(sums[0].send(5))
    await shop.each(async (_, i) => sums[i].close())
    await expectWait(shop, 'Only those files had sum')
    await expect(shop.until(shop.groups.a.checkpoint())).rejects.toThrow('every state open')
  })

  test('writes wait until an application with its own checkpoints writes one', async () => {
    const shop = await Shop.open(form, { hasState: true })
    let index = 0
    shop.groups.a.on('message', message => (index = message.index!))
    await shop.until(shop.confirm('a', 'order'))
    await shop.run(100)
    const save = () => shop.each(group => group.checkpoint({ data: '["order"]', index }))
    await save()
    await shop.until(shop.maps[0].set('plums', 3))
    const { write } = await expectWait(shop, 'call group.checkpoint')
    await save()
    await shop.until(write)
    expect(await shop.restart()).toEqual({ apples: 1, pears: 2, plums: 3 })
    expect(shop.texts.a).toEqual(['order'])
  })

  test('a closed state comes from a checkpoint that is left', async () => {
    const shop = await Shop.open(form)
    const sums = await shop.each(group => group.replicate('sum', SUM))
    await shop.until(sums[0].send(5))
    await shop.run(100)
    await shop.each(group => group.checkpoint())
    await shop.restart()
    shop.erase(form.apps, /seg$/)
    await shop.run(3_000)
    expect(await shop.restart()).toEqual({ apples: 1 })
    expect((await shop.each(group => group.replicate('sum', SUM)))[0].state).toEqual({ sum: 5 })
  })
})

test('a server keeps its place in the group, and can give its log to a new disk', async () => {
  const shop = await Shop.open(FORMS.logs)
  const { id } = shop.groups.a.view
  shop.erase()
  await shop.run(10_000)
  expect([shop.groups.a.view.id, shop.diskFaults]).toEqual([id, [null, null, null]])
  shop.kill('c')
  shop.erase('c')
  await shop.until(shop.boot('c'))
  // The seat has moved once the view is on disk.
  await shop.run(200)
  shop.kill('abc')
  await shop.until(shop.boot('bc'))
  expect((await shop.until(ReplicatedMap.open(shop.groups.c, 'stock'))).get('apples')).toBe(1)
})

test('a state that is opened before the loss is noticed opens once the log is whole', async () => {
  const shop = await Shop.open(FORMS.logs)
  await shop.each(group => group.checkpoint())
  shop.erase()
  const prices = await shop.until(ReplicatedMap.open(shop.groups.a, 'prices'))
  await shop.until(prices.set('apples', 2))
  await shop.run(3_000)
  expect(shop.diskFaults).toEqual([null, null, null])
})

test('a checkpoint that alone is deleted is written again', async () => {
  const shop = await Shop.open(FORMS.logs)
  await shop.each(group => group.checkpoint())
  shop.erase('abc', /state$/)
  await shop.run(3_000)
  expect(logFilesOf(shop.disk('a', 'log')).filter(file => file.endsWith('.state'))).toHaveLength(1)
  expect(await shop.restart()).toEqual({ apples: 1 })
})

test.each([true, false])('a server that was cut off knows the states that it has missed (any: %s)', async hasMissed => {
  allowWarnings('TUTTI_EXCLUDED', 'TUTTI_DEGRADED')
  const shop = await Shop.open(FORMS.logs)
  shop.partition(['c'])
  await shop.run(6_000)
  const map = hasMissed ? await shop.until(ReplicatedMap.open(shop.groups.a, 'prices')) : shop.maps[0]
  await shop.until(map.set('pears', 2))
  await shop.untilWhole()
  await shop.run(1_000)
  shop.erase('c')
  await shop.run(2_100)
  expect(shop.diskFaults).toEqual([null, null, hasMissed ? 'damaged' : null])
})

test('a server whose log is empty does not advise a re-form from that log', async () => {
  const world = new LoggedWorld()
  const [a] = await Promise.all([...'abc'].map(name => world.spawn(name, { servers: 3 })))
  await world.confirm(a, 'first')
  world.cutPower('a', 'b', 'c')
  const remedies: Record<string, string> = {}
  const restart = (name: string, dir: string) =>
    world.spawn(name, { servers: 3, log: { dir }, waiting: ({ remedy }) => (remedies[name] = remedy) })
  const waiting = [restart('b', 'log'), restart('c', 'empty')]
  await world.run(5_000)
  expect(remedies).toEqual({
    b: expect.stringContaining('`tutti log log --reform`'),
    c: expect.stringContaining('`tutti log DIR --reform` on the log of a stopped one'),
  })
  await Promise.all([restart('a', 'log'), ...waiting])
})
