// @module-tag slow

import type { Group } from 'tutti'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { HeldRecords } from '../../src/runtime/held-records.js'
import { Simulation } from '../setup/any-hosts.js'
import { SMALL_WINDOW } from '../setup/world.js'
import { casesInCi } from '../tier.js'
import { allowWarnings, warningsOf } from '../warnings/warnings.js'

const HELD_BYTES_MAX = 2_000

let sim: Simulation
beforeEach(() => {
  // The log takes more than a second.
  sim = new Simulation({ seed: 7, packetBytes: 512, receiveBufferBytes: 65_536, bytesPerMs: 400 })
})

interface Opened {
  readonly group: Group
  /** Index, sender and text of each message. */
  readonly lines: string[]
}

async function open(name: string): Promise<Opened> {
  const limits = { ...SMALL_WINDOW, heldBytesMax: HELD_BYTES_MAX }
  const group = await sim.join('orders', { packetBytes: 512, name, log: { dir: 'log' }, limits })
  const lines: string[] = []
  group.on('message', message => lines.push(`${message.index} ${message.from.name} ${message.text().slice(0, 4)}`))
  return { group, lines }
}

describe('a joiner that receives a long log while the others send', () => {
  const disturbances: [name: string, disturb: () => unknown][] = [
    ['', () => undefined],
    ['and another member joins', () => void open('d')],
    ['and another member crashes', () => sim.crash('b')],
    ['and crashes, and returns', () => sim.crash('c')],
  ]
  test.each(casesInCi(disturbances, [0, 3]))(
    'keeps few of their messages, and has all in the end %s',
    async (_, disturb) => {
      allowWarnings('TUTTI_WAITING')
      const [a, b] = [await open('a'), await open('b')]
      for (let i = 0; i < 200; i++) await sim.until(a.group.send(`${i}`.padEnd(2_000)))
      const add = vi.spyOn(HeldRecords.prototype, 'add')
      onTestFinished(() => add.mockRestore())
      let c: Opened | undefined
      const join = () =>
        open('c').then(
          opened => (c = opened),
          () => {},
        )
      void join()
      await sim.runUntil(() => a.group.view.members.length === 3)
      let sent = 0
      for (let i = 0; c === undefined; i++) {
        if (a.group.offer(`new ${i}`.padEnd(200))) sent++
        if (i === 30) {
          await disturb()
          if (disturb === disturbances[3][1]) void join()
        }
        await sim.run(2)
      }
      expect(200 * sent).toBeGreaterThan(2 * HELD_BYTES_MAX)
      // The joiner has dropped what it held.
      expect(add).toHaveReturnedWith(true)
      await sim.until(a.group.send('last'))
      await sim.runUntil(() => c!.lines.at(-1)?.endsWith('last') ?? false)
      expect(c!.lines).toEqual(a.lines)
      expect(b.lines).toEqual(a.lines.slice(0, b.lines.length))
    },
  )
})

describe('an application that reads its log more slowly than a feed runs', () => {
  /** The feed has 200 messages a second, and the application begins 1,100 behind. */
  async function lagging(log = {}) {
    sim = new Simulation({ seed: 7 })
    const feeder = await sim.join('orders', { name: 'a', log: { dir: 'log', checkpointBytes: Infinity } })
    const reader = await sim.join('orders', { name: 'b', log: { dir: 'log', ...log } })
    const counts = { sent: 0, read: [] as number[], eachMs: 20 }
    feeder.on('message', () => counts.sent++)
    void (async () => {
      for (;;) await Promise.all([feeder.send('x'.repeat(4_000), { durable: false }), sim.sleep(5)])
    })()
    await sim.runUntil(() => counts.sent >= 1_100)
    void (async () => {
      for await (const event of reader) {
        if (event.type === 'message') counts.read.push(event.index)
        await sim.sleep(counts.eachMs)
      }
    })()
    return counts
  }

  test('does not slow the feed down, and gets every message once it is faster', async () => {
    const counts = await lagging()
    await sim.run(10_000)
    expect(counts.sent - 1_100).toBeGreaterThan(1_900)
    counts.eachMs = 0
    await sim.runUntil(() => counts.read.length >= counts.sent)
    expect(counts.read).toEqual(counts.read.map((_, i) => i + 1))
  })

  test('is named as the reason why the log grows', { tags: 'soak' }, async () => {
    await lagging({ checkpointBytes: 1 << 20 })
    await sim.run(15_000)
    expect(await warningsOf('TUTTI_LOG_LARGE')).toEqual([expect.stringContaining('the application')])
  })
})
