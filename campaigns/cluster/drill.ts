import { DETOUR_MS } from './client-barriers.js'
import type { SimCluster } from './cluster.js'
import { type ClusterFault, DISK_FAULTS } from './fault-kinds.js'
import { TROUBLES, timeWritesBeside } from './laggard.js'
import { CALM_MS, MOVES, type Move, type MoveSite, Moves } from './moves.js'
import { majorityOf } from './options.js'

/** These leave a majority of the hosts healthy, so the group must keep working however long they last. */
const LASTING_FAULTS = [
  // Drawn more often, because it matters which link breaks, and in which direction.
  ...Array<'broken link'>(4).fill('broken link'),
  'crash',
  'restart with a late network',
  'graceful restart',
  'rolling restart',
  'confirm off and on',
  'pause',
  'repeated pauses',
  'suspension',
  'address change',
  'packet loss',
  'deaf host',
  'flapping',
  'duplication and reordering',
  ...DISK_FAULTS,
] as const

/** The share of the runs that end with a drill. */
const DRILLS = 0.5
const LASTING_MS = 8_000
/** A restarted member rejoins in this time, and a full disk is tried again. */
const AFTERMATH_MS = 1_500
/** The longest stall of a group whose majority is healthy. */
const STALL_MS = 3_500
/** A member steps out after `log.timeoutMs`. */
const DISK_TIMEOUT_MS = 5_000
/** The longest stall after all faults have ended, whatever they were. */
const RECOVERY_MS = 10_000
/** A member that was excluded several times waits for up to 30 s. */
const RETURN_MS = 45_000

/** Longer than a group endures a broken link between two clients. */
const BARRIERS_MS = 5_500
/** The suspicions of earlier faults expire in this time. */
const QUIET_MS = 2_000

/**
 * Changes the barriers between the clients of a group that has settled, if servers relay for them. All members must
 * stay and keep writing.
 * @param work  lets time pass while the applications make calls
 */
export async function drillBarriers(cluster: SimCluster, work: (ms: number) => Promise<void>): Promise<void> {
  const { barriers, clients, progress } = cluster
  if (!barriers.areLasting || clients.length < (barriers.hasGateways ? 1 : 2)) return
  await cluster.mustSettle({ calmMs: QUIET_MS })
  cluster.timeline.count('sim', 'drill: barriers between clients')
  await progress.ofAllDuring('new barriers between clients', DETOUR_MS, async () => {
    barriers.rearrange(cluster.hosts)
    await work(DETOUR_MS)
    barriers.forgetPorts()
    await work(BARRIERS_MS - DETOUR_MS)
  })
}

/** What a drill needs of a run. */
export interface DrillSite extends Omit<MoveSite, 'watch'> {
  inflict(fault: ClusterFault, durationMs: number): Promise<void>
}

/**
 * Ends the faults, and demands that the group recovers in time. Then one fault lasts long, or an operator makes a move,
 * while the group must keep working.
 */
export class Drill {
  readonly #site: DrillSite

  constructor(site: DrillSite) {
    this.#site = site
  }

  /** Acts only in some seeds, and then leaves the network healed. */
  async run(): Promise<void> {
    const { cluster, random } = this.#site
    if (!random.chance(DRILLS)) return
    await this.#recover()
    await drillBarriers(cluster, this.#site.work)
    const lasting =
      cluster.processes[0].group!.view.members.filter(({ voter }) => voter).length > 2 ? LASTING_FAULTS : []
    const [faults, moves] = [this.#site.allowed(lasting), this.#site.allowed(MOVES)]
    if (cluster.usesMajority && lasting.length > 0 && random.chance(0.4)) await this.#lag()
    else if (moves.length > 0 && random.chance(moves.length > 2 ? 0.6 : 0.4)) await this.#move(random.pick(moves))
    else if (faults.length > 0) await this.#endure(random.pick(faults))
    await this.#recover()
  }

  #recover(): Promise<void> {
    const { cluster } = this.#site
    cluster.heal()
    return cluster.progress.during('the recovery from all faults', RECOVERY_MS, async () => {
      // Queues that the faults have built up outlast them.
      for (let ms = 0; !cluster.isInOneView || !cluster.progress.isPrompt; ms += 50) {
        if (ms >= RETURN_MS) return cluster.mustSettle({ msMax: 0 })
        cluster.start()
        await cluster.sim.run(50)
      }
    })
  }

  #endure(fault: ClusterFault): Promise<void> {
    const site = this.#site
    const diskMs = DISK_FAULTS.some(each => each === fault) ? DISK_TIMEOUT_MS : 0
    site.cluster.timeline.count('sim', 'drill: lasting fault')
    const endure = async (): Promise<void> => {
      await site.inflict(fault, LASTING_MS + diskMs)
      await site.work(AFTERMATH_MS)
    }
    return site.cluster.progress.during(fault, STALL_MS + diskMs, endure, majorityOf(site.cluster.hosts.length))
  }

  async #lag(): Promise<void> {
    const { cluster, random } = this.#site
    await cluster.mustSettle({ calmMs: CALM_MS })
    const [, ...juniors] = cluster.processes[0].group!.view.members
    const [{ name }, trouble] = [random.pick(juniors), random.pick(TROUBLES)]
    cluster.timeline.count('sim', 'drill: laggard', `${name} has ${trouble}`)
    await timeWritesBeside(cluster, name, trouble, random)
  }

  #move(move: Move): Promise<void> {
    const { cluster } = this.#site
    cluster.timeline.count('sim', `drill: ${move}`)
    return new Moves({
      ...this.#site,
      watch: (act, stallMs = STALL_MS) => cluster.progress.during(move, stallMs, act),
    })[move]()
  }
}
