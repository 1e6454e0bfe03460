// @module-tag slow

import { TopicBus } from 'tutti/bus'
import { loadRelease, runWorkload, Simulation, topicsWorkload } from 'tutti/sim'
import { expect, test } from 'vitest'
import { SOAK } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease, V0_1, V0_2, V0_3 } from './release.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_NO_SIZE', 'TUTTI_OUTDATED')

for (const commit of [V0_1, V0_2] as const)
  test.runIf(hasRelease(commit))(
    `a member of ${commit} shares plain messages, and is named while it prevents retained ones`,
    async () => {
      const release = await loadRelease(buildRelease(commit))
      const sim = new Simulation({ seed: 1 })
      const group = await sim.join('market', { name: 'new' })
      const bus = new TopicBus(group)
      await sim.until(bus.publish('q.a', 'before', { retain: true }))
      const old = await sim.until(sim.start('market', { name: 'old' }, release.openGroup))
      const oldBus = new release.TopicBus!(old)
      const received: unknown[] = []
      oldBus.subscribe('q.b', data => received.push(data))
      const subscription = bus.subscribe('q.*')

      for (const refused of [() => bus.publish('q.b', 'refused', { retain: true }), () => bus.clear('q.a')])
        await expect(sim.until(refused())).rejects.toMatchObject({
          code: 'ERR_TUTTI_UNSUPPORTED',
          message: expect.stringMatching(/needs tutti 0\.3 at all members: upgrade old \(0\.[12]/),
        })
      await sim.until(bus.publish('q.b', 'fast', { order: 'fifo', safe: false }))
      await sim.until(bus.publish('q.b', 'safe'))
      await sim.until(oldBus.publish('q.b', 'old'))
      expect(received).toEqual(['fast', 'safe', 'old'])

      await sim.until(old.leave())
      await sim.runUntil(() => group.view.members.length === 1)
      await sim.until(bus.publish('q.b', 'after', { retain: true }))
      for (const data of ['before', 'fast', 'safe', 'old', 'after'])
        expect((await sim.until(subscription.next())).value.data).toBe(data)
    },
  )

test.runIf(hasRelease(V0_2))('topics keep their guarantees through an upgrade from 0.2', async () => {
  const workload = topicsWorkload({ release: await loadRelease(buildRelease(V0_2)) })
  expect((await runWorkload(workload, 1, SOAK ? 100 : 3)).failed).toEqual([])
})

test.runIf(hasRelease(V0_3))('topics keep their guarantees through an upgrade from 0.3', async () => {
  const workload = topicsWorkload({ release: await loadRelease(buildRelease(V0_3)) })
  expect((await runWorkload(workload, 1, SOAK ? 100 : 3)).failed).toEqual([])
})
