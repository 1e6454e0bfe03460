import { expect, test } from 'vitest'
import { judge } from '../../campaigns/cluster/checker.js'
import { SimCluster } from '../../campaigns/cluster/cluster.js'
import { drillBarriers } from '../../campaigns/cluster/drill.js'
import type { ClusterOptions } from '../../campaigns/cluster/options.js'
import { PROGRESS_CHECKERS } from '../../campaigns/cluster/progress.js'
import { PacketLog } from '../../src/sim/account/packet-log.js'

const CLIENTS = ['p', 'q', 'r']

async function clusterOf(seed: number, options: ClusterOptions = {}): Promise<SimCluster> {
  const cluster: SimCluster = new SimCluster(
    seed,
    { peers: true, servers: 3, congested: false, ...options },
    {
      group: 'app',
      hosts: ['a', 'b', 'c', ...CLIENTS],
      run: process => {
        process.join({ voter: !CLIENTS.includes(process.host) }).then(
          group => group.on('message', () => {}),
          error => cluster.timeline.onFailed(process.id, error),
        )
        return {}
      },
    },
  )
  await cluster.mustSettle()
  return cluster
}

function cutsIn({ hosts, sim }: SimCluster): string[] {
  return hosts.flatMap(from => hosts.filter(to => sim.way(from, to).isCut).map(to => from + to))
}

test('barriers separate only clients, and outlast the healing', async () => {
  const cluster = await clusterOf(1)
  while (cutsIn(cluster).length < 6) cluster.barriers.rearrange(cluster.hosts)
  cluster.heal()
  expect(cutsIn(cluster)).toEqual(['pq', 'pr', 'qp', 'qr', 'rp', 'rq'])
})

test('they end with the healing where nobody may relay', async () => {
  const cluster = await clusterOf(1, { peers: false })
  expect([cutsIn(cluster), cluster.barriers.hasGateways]).toEqual([[], false])
  while (cutsIn(cluster).length === 0) cluster.barriers.rearrange(cluster.hosts)
  cluster.heal()
  expect(cutsIn(cluster)).toEqual([])
})

test('the checkers of liveness apply beside barriers', async () => {
  const cluster = await clusterOf(1)
  // No relay gets around this one.
  cluster.sim.separate(
    ['a', 'b', 'c'].map(server => [server, 'p']),
    false,
  )
  await cluster.progress.ofAllDuring('a barrier', 1_500, () => cluster.sim.run(5_000))
  const violations = cluster.check()
  expect(violations).toContainEqual(expect.objectContaining({ checker: 'membership-precision' }))
  expect(violations).toContainEqual(expect.objectContaining({ process: 'p#1', what: 'was excluded during: a barrier' }))
})

test.each([1, 2, 3])('all members keep writing in the drill of seed %i', { tags: 'slow' }, async seed => {
  const cluster = await clusterOf(seed)
  await drillBarriers(cluster, ms => cluster.sim.run(ms))
  await cluster.sim.run(500)
  expect(cluster.progress.periods).toHaveLength(1)
  expect([...cluster.timeline.errors, ...cluster.check()]).toEqual([])
})

test('a client that changes its address behind a gateway stays, and keeps writing', async () => {
  const cluster = await clusterOf(2)
  expect(cluster.sim.faults.spans.map(({ fault }) => fault)).toContain('q behind the gateway 198.51.100.1')
  await cluster.progress.ofAllDuring('a move', 600, () => {
    cluster.sim.move('q')
    return cluster.sim.run(1_500)
  })
  expect(judge(PROGRESS_CHECKERS, cluster.progress.periods).violations).toEqual([])
})

test('a trace names hellos, and both legs of a relayed packet', async () => {
  const { sim } = new SimCluster(1, { peers: true }, { group: 'app', hosts: ['a'], run: () => ({}) })
  const log = new PacketLog(sim, [0, Infinity])
  sim.logPackets(log)
  sim.translate(CLIENTS)
  const join = (name: string) => sim.join('app', { name, peers: ['a.test'], quorumMin: 1, voter: name === 'a' })
  await join('a')
  const [p] = [await join('p'), await join('q'), await join('r')]
  await sim.run(500)
  p.offer('tea')
  await sim.run(20)
  const lines = log.remarks.map(({ process, fields }) => `${process} ${fields.packet}`)
  expect(lines.filter(line => line.includes('[tea]')).map(line => line.replace(/ in view.*/, ''))).toEqual([
    'p#1 fifo data',
    'p#1 to be relayed to all clients: fifo data',
    'a#1 relayed from p: fifo data',
    'a#1 relayed from p: fifo data',
  ])
  expect(lines).toContainEqual(expect.stringMatching(/^p#1 greeting for a: nonce -?\d+$/))
  expect(lines).toContainEqual(expect.stringMatching(/^a#1 trial for p: nonce -?\d+$/))
  await sim.close()
})
