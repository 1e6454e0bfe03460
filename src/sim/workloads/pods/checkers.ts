import type { ExclusionReason } from '../../../base/types.js'
import { at, type WorkloadCheckers } from '../../cluster/checker.js'
import type { JudgedPods, LastingCut, PodEvent, PodExclusion } from './history.js'

/** A member learns of its exclusion within this time after the cause, even behind a partition. */
const CAUSE_MS = 60_000
/** A member blames a pause for this long. */
const PAUSE_MS = 5_000
/** The time in which a group sorts out a set of broken links. */
export const SORTED_OUT_MS = 25_000

function isTrue({ process, atMs, reason }: PodExclusion, history: JudgedPods): boolean {
  const isWithin = (ms: number, event: PodEvent): boolean => event.atMs <= atMs && atMs - event.atMs <= ms
  const causes: Readonly<Record<ExclusionReason, boolean>> = {
    silent: true,
    paused: history.resumptions.some(event => event.process === process && isWithin(PAUSE_MS, event)),
    outage: history.serverFailures.some(event => isWithin(CAUSE_MS, event)),
    // The applications read at once, the disks work, and packets of all sizes get through.
    slow: false,
    disk: false,
    'no-progress': false,
    version: false,
  }
  return causes[reason]
}

/** Selects the events from when a cut should have been sorted out until its end. */
const lateIn =
  ({ fromMs, untilMs }: LastingCut) =>
  ({ atMs }: PodEvent): boolean =>
    atMs >= fromMs + SORTED_OUT_MS && atMs <= untilMs

export const POD_CHECKERS: WorkloadCheckers<JudgedPods> = {
  /** Every copy has every confirmed write. Without logs, the end of all pods or a warning excuses earlier writes. */
  *'no-lost-write'({ writes, copies, hasLogs, endsMs, lossesMs }) {
    const excusedUntilMs = hasLogs ? -Infinity : Math.max(...endsMs, ...lossesMs)
    const owed = writes.filter(({ atMs }) => atMs > excusedUntilMs)
    for (const [process, keys] of copies) {
      const lost = owed.filter(({ key }) => !keys.has(key))
      if (lost.length > 0)
        yield { process, what: `lacks ${lost.length} writes, first one that ${lost[0].process} made ${at(lost[0])}` }
    }
  },

  /** The reason of an exclusion names something that has happened. */
  *'true-reason'(history) {
    for (const { process, atMs, reason } of history.exclusions.filter(each => !isTrue(each, history)))
      yield { process, atMs, what: `was excluded with the reason '${reason}', which does not apply` }
  },

  /** Beside lasting cuts, each client either writes, or is told of a link of its own that is broken. */
  *'cut-named'({ cuts, writes, waits }) {
    for (const cut of cuts) {
      for (const [process, unreached] of cut.cutFrom) {
        if (writes.some(write => write.process === process && lateIn(cut)(write))) continue
        const wait = waits.findLast(each => each.process === process && each.atMs <= cut.untilMs)
        const names = wait?.reason === 'network' ? wait.members : []
        if (names.length > 0 && names.every(name => unreached.includes(name))) continue
        const told = wait === undefined ? 'nothing' : `'${wait.reason}' [${wait.members.join(' ')}]`
        yield { process, atMs: cut.untilMs, what: `could not write beside broken links, and was told ${told}` }
      }
    }
  },

  /** Beside lasting cuts, the exclusions end, and at least one client keeps working. */
  *'cut-settles'({ cuts, exclusions, writes }) {
    for (const cut of cuts) {
      for (const { process, atMs } of exclusions.filter(lateIn(cut)).slice(0, 1))
        yield { process, atMs, what: `was still excluded ${Math.round(atMs - cut.fromMs)} ms after the links broke` }
      if (!writes.filter(lateIn(cut)).some(({ process }) => cut.cutFrom.has(process)))
        yield { process: 'the group', atMs: cut.untilMs, what: 'confirmed no write of a client beside broken links' }
    }
  },
}
