import { lacks } from '../abilities.js'
import { type ClusterFault, DISK_FAULTS } from './fault-kinds.js'
import { MOVES, type Move, type MoveSite, Moves } from './moves.js'

/** These leave a majority of the hosts healthy, so the group must keep working however long they last. */
const LASTING_FAULTS = [
  'crash',
  'restart with a late network',
  'graceful restart',
  'rolling restart',
  'pause',
  'repeated pauses',
  'packet loss',
  'broken link',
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

/** What a drill needs of a run. */
export interface DrillSite extends Omit<MoveSite, 'watch'> {
  /** Drops the faults and moves that the run must not get now. */
  allowed<Fault extends ClusterFault | Move>(faults: readonly Fault[]): Fault[]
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
    const { release, upgrade } = cluster.options
    // Older releases stall under a broken link, and lose their quorum in these moves. Alone, 0.3 is a negative control.
    const isControl = upgrade === false && !lacks(release, 'recovery')
    if ((cluster.runsOlderRelease && !isControl) || !random.chance(DRILLS)) return
    await this.#recover()
    const lasting =
      cluster.processes[0].group!.view.members.filter(({ voter }) => voter).length > 2 ? LASTING_FAULTS : []
    const [faults, moves] = [this.#site.allowed(lasting), this.#site.allowed(MOVES)]
    if (moves.length > 0 && random.chance(0.4)) await this.#move(random.pick(moves))
    else if (faults.length > 0) await this.#endure(random.pick(faults))
    await this.#recover()
  }

  #recover(): Promise<void> {
    const { cluster } = this.#site
    cluster.heal()
    return cluster.progress.during('the recovery from all faults', RECOVERY_MS, async () => {
      for (let ms = 0; !cluster.isInOneView; ms += 50) {
        if (ms >= RETURN_MS) return cluster.mustSettle({ msMax: 0 })
        cluster.start()
        await cluster.sim.run(50)
      }
    })
  }

  #endure(fault: ClusterFault): Promise<void> {
    const site = this.#site
    const diskMs = DISK_FAULTS.some(each => each === fault) ? DISK_TIMEOUT_MS : 0
    site.cluster.timeline.count('sim', 'drills with a lasting fault')
    return site.cluster.progress.during(fault, STALL_MS + diskMs, async () => {
      await site.inflict(fault, LASTING_MS + diskMs)
      await site.work(AFTERMATH_MS)
    })
  }

  #move(move: Move): Promise<void> {
    const { cluster } = this.#site
    cluster.timeline.count('sim', "drills with an operator's move", move)
    return new Moves({ ...this.#site, watch: act => cluster.progress.during(move, STALL_MS, act) })[move]()
  }
}
