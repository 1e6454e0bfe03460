import type { ExclusionReason } from '../../../src/base/types.js'
import { at, type Finding, type WorkloadCheckers } from '../../cluster/checker.js'
import { DETOUR_MS } from '../../cluster/client-barriers.js'
import { WRITE_MS } from './application.js'
import type { JudgedPods, LastingCut, PodEvent, PodExclusion } from './history.js'

/** A member learns of its exclusion within this time after the cause, even behind a partition. */
const CAUSE_MS = 60_000
/** A member blames a pause for this long. */
const PAUSE_MS = 5_000
/** The time in which a group sorts out a set of broken links. */
export const SORTED_OUT_MS = 25_000
/** A member waits at least this long for the only one that it does not reach. */
export const TURN_MS = 30_000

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
    standby: false,
  }
  return causes[reason]
}

/** Selects the events from when a cut should have been sorted out until its end. */
const lateIn =
  ({ fromMs, untilMs }: LastingCut) =>
  ({ atMs }: PodEvent): boolean =>
    atMs >= fromMs + SORTED_OUT_MS && atMs <= untilMs

/** A client that has joined during the cut owes writes from its first one on. */
function* pausesOf(process: string, writes: readonly PodEvent[], { fromMs, untilMs }: LastingCut): Generator<Finding> {
  const times = writes.map(({ atMs }) => atMs).filter(atMs => atMs >= fromMs && atMs <= untilMs)
  if (times.length === 0 || writes[0].atMs < fromMs) times.unshift(fromMs)
  for (const [i, sinceMs] of times.entries()) {
    const atMs = times[i + 1] ?? untilMs
    if (atMs - sinceMs > WRITE_MS + DETOUR_MS)
      yield { process, atMs, what: `wrote nothing for ${Math.round(atMs - sinceMs)} ms, although servers relay` }
  }
}

/** Whether a member has made way for one that has been kept out for TURN_MS, and was waiting for it alone. */
function isTurn({ process, atMs }: PodEvent, { exclusions, waits }: JudgedPods): boolean {
  const lastOfEach = <Event extends PodEvent>(events: readonly Event[]): Event[] => [
    ...new Map(events.filter(each => each.atMs < atMs).map(each => [each.process, each])).values(),
  ]
  return lastOfEach(exclusions).some(({ process: waiter, atMs: sinceMs }) => {
    const wait = lastOfEach(waits).find(each => each.process === waiter && each.atMs > sinceMs)
    return atMs - sinceMs >= TURN_MS && wait?.reason === 'network' && wait.members.join() === process.split('#')[0]
  })
}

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

  /**
   * Beside lasting cuts, each client keeps writing if servers relay. Otherwise it either writes, or is told of a link
   * of its own that is broken.
   */
  *'cut-named'(history) {
    const { cuts, exclusions, writes, waits } = history
    for (const cut of cuts) {
      // After a turn, the clients that have waited for the displaced member may still be entering.
      const endMs = exclusions.find(each => lateIn(cut)(each) && isTurn(each, history))?.atMs ?? cut.untilMs
      for (const [process, unreached] of cut.cutFrom) {
        const own = writes.filter(write => write.process === process)
        if (cut.isRelayed) yield* pausesOf(process, own, cut)
        if (cut.isRelayed || own.some(lateIn(cut))) continue
        const wait = waits.findLast(each => each.process === process && each.atMs <= endMs)
        const names = wait?.reason === 'network' ? wait.members : []
        if (names.length > 0 && names.every(name => unreached.includes(name))) continue
        const told = wait === undefined ? 'nothing' : `'${wait.reason}' [${wait.members.join(' ')}]`
        yield { process, atMs: endMs, what: `could not write beside broken links, and was told ${told}` }
      }
    }
  },

  /**
   * Lasting cuts exclude nobody if servers relay. Otherwise the exclusions end, except for those of a turn, and at
   * least one client keeps working.
   */
  *'cut-settles'(history) {
    const { cuts, exclusions, writes } = history
    for (const cut of cuts) {
      const during = exclusions.filter(({ atMs }) => atMs >= cut.fromMs && atMs <= cut.untilMs)
      // After a turn, the links of the member that has entered are sorted out.
      const turns = during.filter(exclusion => isTurn(exclusion, history))
      const followsTurn = ({ atMs }: PodEvent): boolean =>
        turns.some(turn => atMs >= turn.atMs && atMs < turn.atMs + SORTED_OUT_MS)
      const wrong = cut.isRelayed ? during : during.filter(each => lateIn(cut)(each) && !followsTurn(each))
      for (const { process, atMs } of wrong.slice(0, 1))
        yield { process, atMs, what: `was excluded ${Math.round(atMs - cut.fromMs)} ms after the links broke` }
      if (!cut.isRelayed && !writes.filter(lateIn(cut)).some(({ process }) => cut.cutFrom.has(process)))
        yield { process: 'the group', atMs: cut.untilMs, what: 'confirmed no write of a client beside broken links' }
    }
  },
}
