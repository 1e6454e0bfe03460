import { SORTED_OUT_MS } from './checkers.js'
import type { Orchestrator } from './orchestrator.js'
import { type Form, hasLogs, scales } from './plan.js'

/** Something that happens to a settled deployment. */
export interface PodStep {
  /** Default: all forms. */
  readonly isFor?: (form: Form) => boolean
  /** Whether the deployment must get through it while DNS answers with old records. */
  readonly survivesStuckDns?: boolean
  act(pods: Orchestrator): Promise<void>
}

const lacksLogs = (form: Form): boolean => !hasLogs(form)
const CUT_CLIENTS_MIN = 6
const ENTRY_MS = 60_000
const CUT_MS = SORTED_OUT_MS + 10_000
/** Longer than a group endures a broken link between two clients. */
const RELAYED_MS = 10_000
const QUIET_MS = 4_000

export const STEPS: Readonly<Record<string, PodStep>> = {
  'rolling update': {
    async act(pods) {
      for (const pod of pods.pods('server')) {
        if (lacksLogs(pods.plan.form) && pods.random.chance(0.5)) {
          pods.replace(pod)
          await pods.settle()
          await pods.delete(pod)
        } else {
          await pods.delete(pod)
          await pods.wait(500, 3_000)
          pods.replace(pod)
        }
        await pods.settle()
      }
    },
  },

  surge: {
    isFor: lacksLogs,
    async act(pods) {
      const old = pods.pods('server')
      if (pods.random.chance(0.6)) pods.pause(old[0], pods.random.pick([500, 1_200, 2_500]))
      const added: string[] = []
      for (const pod of old) {
        added.push(pods.replace(pod))
        await pods.wait(0, 0, 100, 400)
      }
      if (pods.plan.form === 'deployment') return retireInTurn(pods, old, added)
      await pods.settle()
      await Promise.all(old.map(pod => pods.delete(pod)))
    },
  },

  /** An autoscaler adds a pod just when the old ones are busy. */
  'new pod beside a busy one': {
    async act(pods) {
      const { random, plan } = pods
      pauseCoordinator(pods, random.pick([500, 1_200, 2_500, 4_500]))
      await pods.wait(0, 200, 3_200)
      const pod = pods.create(lacksLogs(plan.form) ? 'server' : 'client')
      await pods.settle()
      await pods.delete(pod)
    },
  },

  /** A replacement waits behind a late network policy. A second new server reaches both it and the group. */
  'stray server': {
    isFor: form => form === 'deployment',
    async act(pods) {
      await pods.delete(pods.random.pick(pods.pods('server')))
      const stray = pods.start('server')
      pods.delayPolicy(stray, 8_000, 'both ways')
      await pods.wait(1_000, 6_000)
      if (pods.random.chance(0.5)) pauseCoordinator(pods, 1_200)
      const second = pods.start('server')
      await pods.settle()
      await pods.delete(pods.random.pick([stray, second]))
    },
  },

  /** Each new pod knows only one other pod for a while, which may be new itself. */
  seeds: {
    isFor: scales,
    async act(pods) {
      const { random } = pods
      if (random.chance(0.3)) pauseCoordinator(pods, random.pick([500, 2_500]))
      const added: string[] = []
      for (let i = random.below(3); i >= 0; i--) {
        added.push(pods.create('server', undefined, [random.pick(pods.pods('server'))]))
        await pods.wait(0, 100, 400)
      }
      await pods.settle()
      await Promise.all(added.map(pod => pods.delete(pod)))
    },
  },

  'node failure': {
    survivesStuckDns: true,
    async act(pods) {
      const pod = pods.random.pick(pods.pods())
      pods.vanish(pod)
      await pods.wait(0, 500, 2_000, 8_000)
      pods.replace(pod)
    },
  },

  'crash loop': {
    survivesStuckDns: true,
    async act(pods) {
      const pod = pods.random.pick(pods.pods())
      for (let i = 0; i < 3; i++) {
        pods.crash(pod)
        await pods.wait(300, 2_000)
        pods.cluster.start([pod])
        await pods.wait(50, 400, 2_000)
      }
    },
  },

  'new clients': {
    isFor: form => form !== 'continuing',
    survivesStuckDns: true,
    async act(pods) {
      const old = pods.pods('client')
      for (let i = Math.max(1, old.length); i > 0; i--) pods.create('client')
      await pods.wait(100, 2_000)
      await Promise.all(old.map(pod => pods.end(pod)))
    },
  },

  /** Without logs, only clients move: a second server that fails beside the partition would cost the quorum. */
  'moves during a partition': {
    async act(pods) {
      const { random, plan } = pods
      const first = random.pick(pods.pods())
      const side = [first, ...pods.pods('client').filter(pod => pod !== first && random.chance(0.3))]
      const heal = pods.partition(side)
      await pods.wait(500, 5_000)
      const others = pods.pods(hasLogs(plan.form) ? undefined : 'client').filter(pod => !side.includes(pod))
      for (const pod of others.filter(() => random.chance(0.6))) {
        await pods.end(pod)
        await pods.wait(100, 2_000)
        pods.replace(pod)
        await pods.wait(0, 4_000)
      }
      await pods.wait(0, 8_000)
      heal()
    },
  },

  outage: {
    isFor: form => hasLogs(form) || form === 'continuing',
    survivesStuckDns: true,
    async act(pods) {
      const { random, cluster, plan } = pods
      const gone = random.chance(0.5) ? pods.pods('server') : cluster.some(random, pods.pods('server'))
      await Promise.all(gone.map(pod => pods.end(pod)))
      if (lacksLogs(plan.form) && pods.pods().length === 0) pods.history.endsMs.push(cluster.sim.nowMs)
      await pods.wait(500, 3_000, 12_000)
      for (const pod of gone) {
        pods.replace(pod)
        await pods.wait(0, 0, 300, 4_000)
      }
    },
  },

  /**
   * The new pods start while the old ones leave, so the state may end with them. Pods that know of an absent holder
   * would then wait for its copy, as the manual says. In that case they start afterwards.
   */
  recreate: {
    isFor: lacksLogs,
    async act(pods) {
      const old = pods.pods()
      const ends = old.map(pod => pods.wait(0, 20, 300).then(() => pods.delete(pod)))
      await (pods.hasAbsentHolder ? Promise.all(ends) : pods.wait(0, 100, 1_000))
      for (const pod of old) pods.replace(pod)
      await Promise.all(ends)
      pods.history.endsMs.push(pods.cluster.sim.nowMs)
    },
  },

  'scaling out and in': {
    isFor: scales,
    async act(pods) {
      const { random } = pods
      for (let i = random.below(5); i >= 0; i--) pods.create('server')
      await pods.settle()
      const last = random.pick(pods.pods('server'))
      const others = pods.pods('server').filter(pod => pod !== last)
      await Promise.all(others.map(pod => pods.wait(0, 10, 100).then(() => pods.delete(pod))))
      await pods.settle()
      for (let i = 0; i < 2; i++) pods.create('server')
    },
  },

  /** All clients reach the servers. A security group keeps them from each other: from the start, or later. */
  'lasting cuts among clients': {
    isFor: form => !scales(form),
    async act(pods) {
      const { random, cluster } = pods
      // The late policies and the pauses of the last step must not be taken for effects of this one.
      cluster.heal()
      await cluster.mustSettle({ calmMs: QUIET_MS })
      const length = Math.max(0, CUT_CLIENTS_MIN + random.below(4) - pods.pods('client').length)
      const added = Array.from({ length }, () => pods.start('client'))
      const isRelayed = cluster.options.peers === true
      if (random.chance(0.5)) await pods.settle()
      cluster.barriers.rearrange(cluster.hosts)
      const cutFrom = new Map(cluster.clients.map(({ id, host }) => [id, cluster.barriers.cutFrom(host)]))
      const cutMs = cluster.sim.nowMs
      // Broken links show only after a client has entered, and DNS may keep it from the servers until then.
      await cluster.sim.runUntil(() => added.every(pod => cluster.process(pod)!.group !== undefined), ENTRY_MS)
      const fromMs = isRelayed ? cutMs : cluster.sim.nowMs
      await (isRelayed ? changeBarriers(pods) : cluster.sim.run(CUT_MS))
      pods.history.cuts.push({ fromMs, untilMs: cluster.sim.nowMs, isRelayed, cutFrom })
      cluster.heal()
      await pods.settle()
      await Promise.all(added.map(pod => pods.delete(pod)))
    },
  },
}

/** A group with `servers` admits one new pod whenever an old one has gone. */
async function retireInTurn(pods: Orchestrator, old: readonly string[], added: readonly string[]): Promise<void> {
  const { cluster } = pods
  for (const [i, pod] of old.entries()) {
    await cluster.sim.runUntil(() => added.filter(each => cluster.isReady(each)).length > i, ENTRY_MS)
    await pods.delete(pod)
  }
}

async function changeBarriers(pods: Orchestrator): Promise<void> {
  const { barriers, hosts, sim } = pods.cluster
  await pods.wait(300, 2_000, RELAYED_MS)
  barriers.forgetPorts()
  await pods.wait(0, 300, 2_000)
  barriers.rearrange(hosts)
  await sim.run(RELAYED_MS)
}

function pauseCoordinator(pods: Orchestrator, ms: number): void {
  const { members } = pods.cluster.processes[0].group!.view
  pods.pause(pods.random.chance(0.8) ? members.find(({ voter }) => voter)!.name : pods.random.pick(members).name, ms)
}
