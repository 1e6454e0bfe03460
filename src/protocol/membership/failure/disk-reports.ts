import { tutti } from '../../../wire/generated/control.js'
import type { AgreedView } from '../../../wire/view-codec.js'
import type { Electorate } from '../../paxos/quorum.js'
import { VALID_MS } from './suspicions.js'

const { SOUND, DOUBTFUL, FAILED } = tutti.Suspect.Disk

/** The disk of this member's log, as the runtime judges it. */
export interface DiskHealth {
  /** The disk is full, a call to it is overdue, or the log has lost files. */
  readonly isDoubtful: boolean
  /** It has been degraded for longer than `log.timeoutMs`, or its log is to be replaced. */
  readonly hasFailed: boolean
  /** Not even a vote can be stored. */
  readonly isHung: boolean
  /** A part of the log cannot be read. */
  readonly isDamaged: boolean
}

export const SOUND_DISK: DiskHealth = { isDoubtful: false, hasFailed: false, isHung: false, isDamaged: false }

/**
 * Tracks the disk health of a view's members. A member whose disk has failed asks to be excluded, if the others can
 * continue without it. Members report a degraded disk long before it counts as failed, because disks often fail
 * together: 1. The storage of all three members stalls. 2. a times out first, and the view closes to exclude it. 3. No
 * vote reaches a disk, so not even plain messages pass.
 */
export class DiskReports {
  readonly #view: AgreedView
  readonly #electorate: Electorate
  readonly #self: number
  readonly #disk: DiskHealth
  /** By rank: the last report of a disk that is not healthy. */
  readonly #reports = new Map<number, { readonly state: tutti.Suspect.Disk; readonly atMs: number }>()

  constructor(view: AgreedView, electorate: Electorate, self: number, disk: DiskHealth) {
    this.#view = view
    this.#electorate = electorate
    this.#self = self
    this.#disk = disk
  }

  get isHung(): boolean {
    return this.#disk.isHung
  }

  /** What this member reports. */
  get own(): tutti.Suspect.Disk {
    return this.#disk.hasFailed ? FAILED : this.#disk.isDoubtful ? DOUBTFUL : SOUND
  }

  onReport(rank: number, state: tutti.Suspect.Disk, nowMs: number): void {
    if (state === SOUND) this.#reports.delete(rank)
    else this.#reports.set(rank, { state, atMs: nowMs })
  }

  /** Whether this member asks to be excluded. */
  requestsExclusion(suspects: ReadonlySet<number>, nowMs: number): boolean {
    return this.#disk.hasFailed && this.#areOthersEnough(suspects, nowMs)
  }

  /** Ranks of the members that stay despite a failed disk, because no quorum would remain. */
  awaited(suspects: ReadonlySet<number>, nowMs: number): number[] {
    if (this.#reports.size === 0 && !this.#disk.hasFailed) return []
    const failed = [...this.#view.members.keys()].filter(rank => this.#stateOf(rank, nowMs) === FAILED)
    return failed.length === 0 || this.#areOthersEnough(suspects, nowMs) ? [] : failed
  }

  /**
   * Whether the members with healthy disks can decide on a view and confirm writes. Joiners count, because they may be
   * waiting for this member's log.
   */
  #areOthersEnough(suspects: ReadonlySet<number>, nowMs: number): boolean {
    const { members, quorumMin } = this.#view
    const isHealthy = (rank: number): boolean => !suspects.has(rank) && this.#stateOf(rank, nowMs) === SOUND
    const logs = members.filter(({ hasLog }, rank) => hasLog && isHealthy(rank))
    return this.#electorate.isQuorum(isHealthy) && logs.length >= quorumMin
  }

  #stateOf(rank: number, nowMs: number): tutti.Suspect.Disk {
    if (rank === this.#self) return this.own
    const report = this.#reports.get(rank)
    return report !== undefined && nowMs - report.atMs <= VALID_MS ? report.state : SOUND
  }
}
