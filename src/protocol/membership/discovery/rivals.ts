import type { Endpoint } from '../../../base/types.js'
import { textOf } from '../../../wire/endpoints.js'
import { hasFeature, STORAGE } from '../../../wire/features.js'
import type { ViewWatch } from '../view-watch.js'

/** Late beacons of a view that has ended arrive for less than this time. */
const REPORT_MS = 3_000
/** The other side has reported it by then. */
const STOP_MS = 5_000
const GAP_MS_MAX = 2_500

/**
 * Notices that two eras of one lineage hold leases at the same time. Their majorities share a seat, so two servers run
 * with copies of one log. The later era began with the vote of a copy, and stops.
 */
export class Rivals {
  #fromMs = 0
  #heardAtMs = Number.NEGATIVE_INFINITY

  /** Takes a beacon of this member's lineage. @param own  this and `theirs` are results of `leasedEra` */
  onBeacon(own: number | undefined, theirs: number | undefined, nowMs: number): 'report' | 'stop' | undefined {
    if (own === undefined || theirs === undefined || own === theirs) return undefined
    if (nowMs - this.#heardAtMs > GAP_MS_MAX) this.#fromMs = nowMs
    this.#heardAtMs = nowMs
    if (own > theirs) return nowMs - this.#fromMs >= STOP_MS ? 'stop' : undefined
    return nowMs - this.#fromMs >= REPORT_MS ? 'report' : undefined
  }
}

/** The era of a view with seats, while this member holds a lease in it. */
export const leasedEra = ({ view, leadership }: ViewWatch, nowMs: number): number | undefined =>
  view.seats !== undefined && hasFeature(view, STORAGE) && leadership.leaseEndMs(nowMs) > nowMs ? view.era : undefined

export const rivalry = (at: Endpoint, stopping: 'this' | 'that'): string =>
  `the group also runs at ${textOf(at)}, because two servers have copies of one log directory. ` +
  `Both sides may have granted locks and confirmed writes, and ${stopping} side stops: empty the directory of the copy, and restart the stopped members`
