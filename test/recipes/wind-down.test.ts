import { once } from 'node:events'
import type { Group, JoinOptions } from 'tutti'
import { type Lease, leader } from 'tutti/leader'
import { ReplicatedMap } from 'tutti/map'
import { shards } from 'tutti/shards'
import { describe, expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'

type Work = (lease: Lease) => Promise<void>

describe.each([
  ['a leader', (group: Group, work: Work) => leader(group, 'jobs', work)],
  ['a shard', (group: Group, work: Work) => shards(group, 'jobs', 1, (_, lease) => work(lease))],
])('the work of %s whose member leaves', { tags: 'slow' }, (_, run) => {
  /** Lets the first owner leave, whose work saves its position after `cleanupMs`. */
  async function handOver(cleanupMs: number) {
    const sim = newWorld()
    const reports: string[] = []
    const logger = {
      warn: (...line: unknown[]) => reports.push(JSON.stringify(line)),
      info() {},
      debug() {},
      error() {},
    }
    const groups = await membersOf(sim, ['a', 'b'], { quorumMin: 1, logger } as JoinOptions)
    const starts: unknown[] = []
    const calls: Promise<void>[] = []
    for (const group of groups) {
      const map = await sim.until(ReplicatedMap.open<number>(group, 'positions'))
      const work: Work = async ({ signal }) => {
        starts.push(map.get('jobs'))
        await once(signal, 'abort')
        await sim.sleep(cleanupMs)
        await map.set('jobs', 1)
        await map.update('jobs', position => position! + 1)
      }
      calls.push(run(group, work))
      await sim.run(300)
    }
    await sim.until(Promise.all([groups[0].leave(), calls[0]]))
    await sim.runUntil(() => starts.length === 2)
    return { position: starts[1], reports: reports.join() }
  }

  test('can save its position for the next owner', async () => {
    expect(await handOver(300)).toEqual({ position: 2, reports: '' })
  })

  test('is reported if it takes too long, and so is its failed write', async () => {
    const { position, reports } = await handOver(6_000)
    expect(position).toBeUndefined()
    expect(reports).toMatch(
      /jobs is still running although.*jobs has failed after its lease ended: this member has left/,
    )
  })
})

test('a member whose leader has returned refuses calls as soon as it leaves', async () => {
  const sim = newWorld()
  const [group] = await membersOf(sim, ['a'])
  const leading = leader(group, 'jobs', () => {})
  await sim.run(300)
  const left = group.leave()
  await expect(group.send('late')).rejects.toMatchObject({ code: 'ERR_TUTTI_LEFT' })
  await sim.until(Promise.all([left, leading]))
})
