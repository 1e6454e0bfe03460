import { asBytes } from '../base/input/quantities.js'
import type { LogPort } from '../base/ports.js'
import { SEGMENT_BYTES } from '../log/disk-log.js'
import type { JoinOptions } from '../runtime/join-options.js'
import { SeededRandom } from './random.js'
import { SimDisk } from './sim-disk.js'

/**
 * A log with so much between its checkpoints gets segments of the real size. With the small ones of `SimDisk`, each
 * large message would wait for the syncs of a new file.
 */
const LARGE_LOG_BYTES = 1 << 20

/** Simulated time. */
interface Time {
  readonly nowMs: number
  at(atMs: number, act: () => void): void
}

/**
 * The disks of the simulated hosts: one for each directory that a member uses for its log. They outlive the processes.
 */
export class Disks {
  readonly #time: Time
  readonly #random: SeededRandom
  readonly #disks = new Map<string, Map<string, SimDisk>>()

  constructor(time: Time, seed: number) {
    this.#time = time
    this.#random = new SeededRandom(seed)
  }

  open(host: string, group: string, { log, byzantine }: JoinOptions): Promise<LogPort> {
    const { dir, sync = 'interval' } = log!
    const checkpointBytes = asBytes(log!.checkpointBytes ?? 0)
    const isLarge = checkpointBytes >= LARGE_LOG_BYTES && checkpointBytes < Number.POSITIVE_INFINITY
    return this.get(host, dir).open({
      group,
      isByzantine: byzantine !== undefined,
      salt: this.#random.next(),
      sync,
      toleratesDamage: true,
      ...(isLarge && { segmentBytes: SEGMENT_BYTES }),
    })
  }

  get(host: string, dir: string): SimDisk {
    const disks = this.#disks.get(host) ?? new Map<string, SimDisk>()
    const disk = disks.getOrInsertComputed(
      dir,
      () => new SimDisk({ random: this.#random, timer: (ms, fire) => this.#timer(ms, fire) }),
    )
    this.#disks.set(host, disks)
    return disk
  }

  /** Ends the processes of a host, and cuts its power if `losesPower` is set. */
  crash(host: string, losesPower: boolean): void {
    for (const disk of this.#disks.get(host)?.values() ?? []) {
      if (losesPower) disk.cut()
      else disk.crash()
    }
  }

  #timer(ms: number, fire: () => void): () => void {
    let isCancelled = false
    this.#time.at(this.#time.nowMs + ms, () => {
      if (!isCancelled) fire()
    })
    return () => {
      isCancelled = true
    }
  }
}
