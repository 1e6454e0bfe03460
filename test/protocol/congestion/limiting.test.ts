// @module-tag slow

import { SeededRandom, Simulation } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { median } from '../../../bench/harness/figures.js'
import { LINK_SCENARIOS } from '../../../bench/links/scenarios.js'
import { simulateLinks } from '../../../bench/links/simulated.js'
import { ORDERS } from '../../../campaigns/order-mix.js'
import { casesInCi, EVERY_CASE } from '../../tier.js'

describe.each([undefined, 3])('among ten members with votersMax %s', votersMax => {
  const play = (name: string, seed = 1) =>
    simulateLinks(
      {
        ...LINK_SCENARIOS.find(each => each.name === `${name}/8M`)!,
        members: 10,
        votersMax,
        joinsLast: true,
        measureMs: 1_000,
      },
      { seed },
    )

  test.each(casesInCi(['slow', 'feed-slow', 'policer'], votersMax ? [0, 1] : [1, 2]))(
    'the sender keeps to the bottleneck in %s, with few reports',
    async name => {
      const runs = []
      // Behind a policer, about two seeds in five have much more traffic.
      for (const seed of name === 'policer' ? [1, 2, 3, 4, 5] : [1]) runs.push(await play(name, seed))
      expect(median(runs.map(({ goodput }) => goodput))).toBeGreaterThan(0.75)
      expect(median(runs.map(({ wireBytesPerByte }) => wireBytesPerByte))).toBeLessThan(1.5)
      expect(median(runs.map(({ packets }) => packets!.controlPerData))).toBeLessThan(1.2)
    },
  )

  test('every send completes while all members send, lose packets and wait for a processor', async () => {
    for (let seed = 1; seed <= (EVERY_CASE ? 40 : 6); seed++) {
      const random = new SeededRandom(seed)
      await using sim = new Simulation({
        seed,
        loss: 0.1,
        processors: { cores: 2, turnMs: [0.3, 1, 2][seed % 3], kilobyteMs: 0.1 },
      })
      const groups = await Promise.all(
        [...'abcdefghij'].map(name => sim.join('g', { name, expect: 10, quorumMin: 1, votersMax })),
      )
      for (const group of groups) group.on('message', () => {}).on('waiting', () => {})
      await sim.runUntil(() =>
        groups.every(({ view }) => view.members.filter(({ voter }) => voter).length === (votersMax ?? 10)),
      )
      const sends = []
      for (let tick = 0; tick < 25; tick++) {
        for (const group of [...groups, ...groups])
          sends.push(group.send('x'.repeat(60), { order: ORDERS[sends.length % 3], safe: random.chance(0.25) }))
        if (random.chance(0.3)) sim.pause(groups[random.below(10)].self.name, random.below(250))
        await sim.run(20)
      }
      expect(await sim.until(Promise.all(sends), 20_000)).toHaveLength(500)
    }
  })

  test('a dozing member does not delay a feed', async () => {
    expect((await play('feed-doze')).feed!.p99Ms).toBeLessThan(5)
  })

  test.each(EVERY_CASE ? [128, 1_024] : votersMax ? [] : [128])(
    'the sender adapts to a port of %i KiB that becomes ten times slower',
    async queueKiB => {
      const links = { bytesPerMs: 12_500, queueBytes: 1_024 * queueKiB }
      const sim = new Simulation({ seed: 1, links, latencyMs: [0.1, 0.1], receiveBufferBytes: 8 << 20 })
      const groups = await Promise.all(
        [...'abcdefghij'].map(name => sim.join('g', { name, expect: 10, quorumMin: 1, votersMax })),
      )
      await sim.run(1_000)
      const { id, members } = groups[0].view
      const [sender, victim] = [1, 5].map(rank => groups.find(({ self }) => self.name === members[rank].name)!)
      let bytes = 0
      for (const group of groups)
        group.on('message', ({ data }) => {
          sim.trace.length = 0
          if (group === victim) bytes += data.length
        })
      const offer = () => {
        while (sender.offer(new Uint8Array(8_000)));
      }
      sender.on('drain', offer)
      offer()
      await sim.run(400)
      sim.shape({ bytesPerMs: 1_250 }, victim.self.name)
      const before = { bytes, wireBytes: sim.traffic.wireBytes }
      await sim.run(3_000)
      expect(sender.view.id).toBe(id)
      expect((bytes - before.bytes) / (3_000 * 1_250)).toBeGreaterThan(0.7)
      expect((sim.traffic.wireBytes - before.wireBytes) / (bytes - before.bytes)).toBeLessThan(2)
    },
  )
})
