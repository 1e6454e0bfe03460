import { expect, test } from 'vitest'
import { SimCluster } from '../../campaigns/cluster/cluster.js'
import type { ClusterOptions } from '../../campaigns/cluster/options.js'
import { SeededRandom } from '../../src/sim/random.js'
import { exportBuild } from '../../src/sim/release.js'

function clusterOf(options: ClusterOptions = {}, hosts = 'abc') {
  const ends: string[] = []
  const cluster = new SimCluster(1, options, {
    group: 'test',
    hosts: [...hosts],
    run(process) {
      void process.join().then(group => group.on('message', () => {}))
      return {
        unfinished: undefined as string | undefined,
        onStopped: (how: string) => ends.push(`${process.id} ${how}`),
      }
    },
  })
  return { cluster, ends }
}

test('settling starts a new process on each host whose process was killed or has left', { tags: 'slow' }, async () => {
  const { cluster, ends } = clusterOf({}, 'abcd')
  await cluster.mustSettle()
  await cluster.sim.until(cluster.process('a')!.leave())
  await cluster.sim.run(10)
  cluster.crash(['b'], { losesPower: true })
  await cluster.mustSettle()
  expect(ends).toEqual(['a#1 has left', 'b#1 power cut'])
  expect(cluster.processes.map(({ id }) => id)).toEqual(['a#2', 'b#2', 'c#1', 'd#1'])
  expect(cluster.sim.check()).toEqual([])
})

test('a cluster that does not settle says what each host waits for', async () => {
  const { cluster } = clusterOf()
  await cluster.mustSettle()
  cluster.application('b')!.unfinished = 'waits for a call'
  await expect(cluster.mustSettle({ msMax: 100 })).rejects.toThrow('the members have not settled: b waits for a call')
  cluster.crash(['c'])
  const stale = expect.stringMatching(/^is in view \d+ of . . .$/)
  expect(cluster.unsettled.map(({ what }) => what)).toEqual([stale, stale, 'does not run'])
})

test('the members get the options of the deployment', { tags: 'slow' }, async () => {
  const { cluster } = clusterOf({ logs: true, sealed: true, votersMax: 3, servers: 3 }, 'abcd')
  await cluster.mustSettle()
  const group = cluster.process('d')!.group!
  expect([group.hasLog, group.stats().sealed]).toEqual([true, true])
  expect(group.view.members.filter(({ voter }) => voter)).toHaveLength(3)
})

test('some hosts begin with the other release, and restarts upgrade them for good', { tags: 'slow' }, () => {
  const { cluster } = clusterOf({ release: exportBuild() }, 'abcde')
  const counts = Array.from({ length: 12 }, () => {
    cluster.crash(cluster.hosts)
    cluster.start()
    return cluster.processes.filter(({ isOld }) => isOld).length
  })
  expect(counts[0]).toBeGreaterThan(0)
  expect(counts[0]).toBeLessThan(5)
  expect(counts).toEqual(counts.toSorted((a, b) => b - a))
  expect(counts.at(-1)).toBe(0)
})

test('`some` draws at least one host, and never all', () => {
  const { cluster } = clusterOf()
  const random = new SeededRandom(1)
  expect(new Set(Array.from({ length: 30 }, () => cluster.some(random).length))).toEqual(new Set([1, 2]))
})
