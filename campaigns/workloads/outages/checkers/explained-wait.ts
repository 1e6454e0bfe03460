import { type OutageHistory, type OutageRecord, votes } from '../history.js'
import { at, type OutageFinding } from './checker.js'

/** The group reports a wait after two seconds, and starts counting again when the call changes. */
const SILENCE_MS_MAX = 6_000
/** The longest time for which the workload holds its lock. */
const HOLD_MS_MAX = 1_000
/** The reasons that say that servers, their states or their disks are missing. */
const ABSENCES = ['seats', 'no-quorum', 'voters', 'members', 'search', 'state', 'log', 'sync', 'disk']

/** Each member that still waits in the end has said for what, and what to do. */
export function* explainedWait(history: OutageHistory): Generator<OutageFinding> {
  for (const { judged } of history.aftermaths) {
    const past = history.upTo(judged)
    // A process whose disk hangs may not have opened its log.
    for (const { process } of past.running().filter(start => !past.hasBadDisk(start))) {
      // A call that has been granted its lock is at work.
      const granted = past.all('grant', process).map(({ call }) => call)
      const open = [...past.calls.values()].filter(call => call.process === process && call.outcome === undefined)
      const isQueued = isLockMoving(past, process, judged.atMs)
      const pending = open.find(({ call, op }) => !granted.includes(call) && !(op === 'lock' && isQueued))
      if (pending === undefined || judged.atMs - pending.atMs < SILENCE_MS_MAX) continue
      // A report from before the call still explains it, unless the group has moved on in between.
      const progressMs = Math.min(past.all('apply', process).at(-1)?.atMs ?? 0, pending.atMs)
      const report = past.all('waiting', process).at(-1)
      const fault = report === undefined || report.atMs < progressMs ? 'without a report' : faultOf(past, report)
      if (fault !== undefined)
        yield { process, atMs: judged.atMs, what: `waited for ${past.nameOf(pending.call)} ${at(judged)} ${fault}` }
    }
  }
}

/**
 * Whether a member of the process's own view has just got the lock. Its turn will come, and `everyone-returns` demands
 * that.
 */
function isLockMoving(history: OutageHistory, process: string, nowMs: number): boolean {
  const grant = history.all('grant').at(-1)
  if (grant === undefined || nowMs - grant.atMs > HOLD_MS_MAX) return false
  const [own, holder] = [process, grant.process].map(each => history.viewAt(each))
  return own?.lineage === holder?.lineage && own?.id === holder?.id
}

function faultOf(history: OutageHistory, { reason, members, remedy }: OutageRecord<'waiting'>): string | undefined {
  if (remedy === '') return 'without a remedy'
  const starts = history.all('start').filter(votes)
  const hasBadDisk = history.running().some(start => history.hasBadDisk(start))
  if (!ABSENCES.includes(reason) && !hasBadDisk) return `and blamed '${reason}' on a healthy network: ${remedy}`
  if (reason === 'seats' && members.length === 0 && history.confirmed('write').length > 0) return 'and named no seat'
  // With logs a later process answers for an earlier one of its disk.
  const identityOf = ({ disk, process }: OutageRecord<'start'>) => disk ?? process
  const present = history
    .running()
    .filter(start => !history.hasBadDisk(start))
    .map(identityOf)
  const absent = starts.filter(start => !present.includes(identityOf(start))).map(({ name }) => name)
  if (members.length > 0 && !members.some(name => absent.includes(name)))
    return `and blamed only members that are there: ${remedy}`
  return undefined
}
