import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Member } from '../../../src/base/types.js'
import type { Group } from '../../../src/group/group.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { SimCluster } from '../../cluster/cluster.js'
import { FaultInjector } from '../../cluster/faults.js'
import { type ClusterOptions, namesOf, sizeOf } from '../../cluster/options.js'
import type { Timeline } from '../../cluster/timeline.js'
import { clusterWorkload } from '../../cluster/workload.js'
import type { Verdict, Workload } from '../../workload.js'
import { Streamer, type StreamsStage, type Written } from './application.js'
import { checkStreams, STREAM_CHECKERS } from './checkers.js'

/** A workload in which members write and read streams, and abort some of them, while processes and the network fail. */
export function streamsWorkload(options: ClusterOptions = {}): Workload {
  const guarantees = Object.keys(STREAM_CHECKERS)
  return clusterWorkload(options, { name: 'streams', guarantees, Run: StreamsRun })
}

class StreamsRun implements StreamsStage {
  readonly random: SeededRandom
  readonly streams: Written[] = []
  readonly timeline: Timeline
  readonly #cluster: SimCluster<Streamer>
  readonly #faults: FaultInjector<'join'>
  readonly #applications: Streamer[] = []
  readonly #viewWatchers = new Map<() => void, Group>()

  constructor(seed: number, options: ClusterOptions) {
    const random = new SeededRandom(seed).fork().fork()
    const logs = options.logs ?? random.chance(0.3)
    const mayContinue = !logs && options.servers === undefined
    const partition = mayContinue ? random.pick(['majority', 'continue'] as const) : 'majority'
    this.random = random
    this.#cluster = new SimCluster(
      seed,
      { ...options, logs },
      {
        group: 'streams',
        errorsBreak: 'stream-termination',
        hosts: namesOf(sizeOf(options, random, [3, 3, 4])),
        clients: 'added',
        run: process => {
          this.#applications.push(new Streamer(process, this, { partition, failureTimeoutMs: 400 }))
          return this.#applications.at(-1)!
        },
      },
    )
    this.timeline = this.#cluster.timeline
    this.#faults = new FaultInjector(this.#cluster, random, {
      durationsMs: [100, 450, 900],
      leadsMs: [0.5, 5, 40],
      work: ms => this.#work(ms),
      own: {
        join: {
          weight: 4,
          inflict: () => this.#cluster.startFurther(namesOf(this.#cluster.hosts.length + 1).at(-1)!, options.release),
        },
      },
    })
  }

  play(): Promise<Verdict> {
    subscribe('tutti:view', this.#onInstalled)
    const steps = this.#schedule().finally(() => unsubscribe('tutti:view', this.#onInstalled))
    return this.#cluster.verdict(steps, () => ({ violations: checkStreams(this.streams.map(({ record }) => record)) }))
  }

  async #schedule(): Promise<void> {
    await this.#cluster.mustSettle()
    await this.#round()
    await this.#round()
    if (this.#cluster.isCongested) await this.#congest()
    await this.#faults.drill()
    await this.#cluster.mustSettle({ calmMs: 200 })
    for (const application of this.#cluster.applications.slice(0, 2)) application.act(true)
    // The application of a removed host may still be reading what arrived before it left.
    const haveEnded = () =>
      this.streams.every(({ record }) => record.readings.every(each => each.outcome !== undefined))
    await this.#cluster.mustSettle({ also: haveEnded })
  }

  applicationOf({ name, incarnation }: Member): Streamer | undefined {
    const ofHost = this.#applications.filter(({ process }) => process.host === name)
    // An application learns its incarnation only when `join` resolves.
    return ofHost.find(({ lives }) => lives.has(incarnation)) ?? ofHost.at(-1)
  }

  onView(group: Group, look: () => void): () => void {
    this.#viewWatchers.set(look, group)
    return () => this.#viewWatchers.delete(look)
  }

  readonly #onInstalled = (message: unknown): void => {
    for (const [look, group] of this.#viewWatchers) if (group === (message as { group: Group }).group) look()
  }

  /** One fault, whose victim has just begun to write. */
  async #round(): Promise<void> {
    const cluster = this.#cluster
    const { random } = this
    const victim = random.pick(cluster.hosts)
    cluster.application(victim)!.act(false)
    await this.#faults.inflict(this.#faults.draw(), victim)
    await this.#work(5)
    cluster.heal()
    cluster.start()
    await this.#work(random.pick([5, 300]))
    await cluster.mustSettle()
  }

  /**
   * Congests the network. No other fault strikes meanwhile, because congestion can exclude members, and together with a
   * crash that could lose the quorum for good.
   */
  async #congest(): Promise<void> {
    this.#cluster.congest()
    await this.#work(600)
    this.#cluster.heal()
  }

  #work(ms: number): Promise<void> {
    return this.#cluster.work(this.random, ms, 2, () => {
      const { applications } = this.#cluster
      if (applications.length > 0) this.random.pick(applications).act(false)
    })
  }
}
