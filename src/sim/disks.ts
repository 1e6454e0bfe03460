import type { LogPort } from '../base/ports.js'
import type { JoinOptions } from '../runtime/join-options.js'
import { SeededRandom } from './random.js'
import { SimDisk } from './sim-disk.js'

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
    return this.get(host, dir).open({
      group,
      isByzantine: byzantine !== undefined,
      salt: this.#random.next(),
      sync,
      toleratesDamage: true,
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
