import { type Aftermath, type OutageHistory, type OutageOperation, type OutageRecord, votes } from '../history.js'
import { DiskLedger } from '../ledger.js'
import { awaitsSilentHost, rule } from '../oracle.js'
import { at, type OutageFinding } from './checker.js'

/** How long a group may take to continue, and a new process to get in. */
export const RECOVERY_MS = 10_000
/** A member that was excluded several times waits for up to 30 s. */
export const RETURN_MS = 40_000

/** When a call of each kind that began after the faults has first succeeded, at one process or at any. */
function successMs(history: OutageHistory, { calm }: Aftermath, op: OutageOperation, process?: string): number {
  const calls = history
    .confirmed(op)
    .filter(call => call.atMs >= calm.atMs && (process ?? call.process) === call.process)
  return Math.min(...calls.map(({ outcome }) => outcome.atMs))
}

const operationsOf = ({ scope }: OutageHistory): OutageOperation[] =>
  scope.hasLogs ? ['write', 'send', 'lock'] : ['write', 'lock']

/** What the group has not done within its time. */
function omissions(history: OutageHistory, aftermath: Aftermath): string[] {
  const { calm } = aftermath
  const isLate = (atMs: number) => atMs > calm.atMs + RECOVERY_MS
  const joiner = history.all('start').find(({ role, atMs }) => role === 'joiner' && atMs >= calm.atMs)
  const isAdmitted = joiner !== undefined && !isLate(successMs(history, aftermath, 'open', joiner.process))
  return [
    ...operationsOf(history).filter(op => isLate(successMs(history, aftermath, op))),
    ...(isAdmitted ? [] : ['join']),
  ]
}

/**
 * A view that was on its way when the faults ended may lack a quorum, so the oracle sees the views up to the deadline.
 */
const rulingOf = (history: OutageHistory, { deadline }: Aftermath) => rule(history.upTo(deadline))

/** A group that the rules allow to continue writes, sends, grants a lock and admits a joiner in time. */
export function* recovery(history: OutageHistory): Generator<OutageFinding> {
  for (const aftermath of history.aftermaths) {
    const omitted = omissions(history, aftermath)
    if (omitted.length === 0) continue
    const { demand, because } = rulingOf(history, aftermath)
    if (demand === 'continue')
      yield {
        process: 'the group',
        atMs: aftermath.calm.atMs,
        what: `did not ${omitted.join(', ')} within 10 s after the faults ended ${at(aftermath.calm)}, although ${because}`,
      }
  }
}

/** Whether the group waits in the end, and the rules allow that. Only then does it owe no liveness of its messages. */
export function waitsRightly(history: OutageHistory): boolean {
  const last = history.aftermaths.at(-1)
  return last !== undefined && omissions(history, last).length > 0 && rulingOf(history, last).demand !== 'continue'
}

/** The aftermaths in which the group had to continue, and did. */
const recoveries = (history: OutageHistory): Aftermath[] =>
  history.aftermaths.filter(
    each => omissions(history, each).length === 0 && rulingOf(history, each).demand === 'continue',
  )

/** Once the group continues, every process with a working disk takes part again. */
export function* everyoneReturns(history: OutageHistory): Generator<OutageFinding> {
  for (const aftermath of recoveries(history)) {
    const { calm, judged } = aftermath
    const past = history.upTo(judged)
    for (const start of past.running().filter(each => each.role !== 'joiner' && !past.hasBadDisk(each))) {
      const { process, role } = start
      if (awaitsSilentHost(past, process)) continue
      const limitMs = past.all('excluded', process).length > 1 ? RETURN_MS : RECOVERY_MS
      const isLate = (atMs: number) => atMs > Math.max(calm.atMs, start.atMs) + limitMs
      const duties = role === 'witness' ? [] : operationsOf(history)
      const late = duties.filter(op => isLate(successMs(history, aftermath, op, process)))
      const omitted = isInNewestView(past, start) ? late : ['join', ...late]
      if (omitted.length > 0)
        yield {
          process,
          atMs: calm.atMs,
          what: `did not ${omitted.join(', ')} in time, although the group continued after the faults ${at(calm)}`,
        }
    }
  }
}

function isInNewestView(history: OutageHistory, { name }: OutageRecord<'start'>): boolean {
  const writer = history.confirmed('write').reduce((a, b) => (b.outcome.atMs > a.outcome.atMs ? b : a))
  const { voters, others } = history.viewAt(writer.process)!
  return [...voters, ...others].includes(name)
}

/** If enough servers run, they take the seats of absent ones. Otherwise the oracle would excuse the next outage. */
export function* seatsFilled(history: OutageHistory): Generator<OutageFinding> {
  const { servers } = history.scope
  for (const { calm, judged } of recoveries(history)) {
    const past = history.upTo(judged)
    const vacancy = vacancyIn(past)
    if (vacancy !== undefined)
      yield {
        process: 'the group',
        atMs: calm.atMs,
        what: `had ${vacancy} after the faults ${at(calm)}, although ${servers} servers ran`,
      }
  }
}

/**
 * Describes what the seats lack in the end. Returns undefined if they lack nothing that the running servers could
 * provide.
 */
export function vacancyIn(history: OutageHistory): string | undefined {
  const { hasLogs, size, servers } = history.scope
  if (!hasLogs || size !== 'servers') return undefined
  const running = history.running()
  const disks = running.filter(votes).map(({ disk }) => disk)
  if (disks.length < servers || running.some(start => history.hasBadDisk(start))) return undefined
  const ledger = new DiskLedger(history)
  const { newest } = ledger
  if (newest?.seats === undefined) return 'no seats'
  if (newest.formerSeats !== undefined) return 'an open change of its seats'
  const taken = ledger.seatsOf(newest)!.filter(disk => disks.includes(disk)).length
  return taken === servers ? undefined : `${taken} running servers on its seats`
}

/** A group that the rules order to wait confirms nothing. */
export function* restraint(history: OutageHistory): Generator<OutageFinding> {
  for (const aftermath of history.aftermaths) {
    const { calm, judged } = aftermath
    const past = history.upTo(calm)
    const { demand, because } = rule(past)
    if (demand !== 'wait') continue
    const ledger = new DiskLedger(past)
    // Without seats, `quorumMin` does not apply to durable messages.
    const hasSeats = ledger.newest === undefined || ledger.seatsOf(ledger.newest) !== undefined
    const maySend = !hasSeats && past.running().filter(votes).length < history.quorumMin
    for (const op of operationsOf(history).filter(each => each !== 'send' || !maySend))
      if (successMs(history, aftermath, op) <= judged.atMs)
        yield {
          process: 'the group',
          atMs: calm.atMs,
          what: `could ${op} after the faults ended ${at(calm)}, although ${because}`,
        }
  }
}
