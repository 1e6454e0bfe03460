import { type OutageCall, type OutageHistory, type OutageRecord, votes } from '../history.js'
import { awaitsSilentHost } from '../oracle.js'
import { at, type OutageException, type OutageFinding } from './checker.js'

/** The warning of a survivor that continues although the dead may have gone on without it. */
const POSSIBLE_LOSS = 'TUTTI_POSSIBLE_LOSS'
/** The write is not lost yet, so later reads are judged again. */
const KEPT = 'write kept by a member that waits for a silent host'
/** How long two lineages may need to meet on a healed network. */
const MEETING_MS = 1_500
/** A witness that has been in the group for this long has fetched the map. */
const FETCH_MS = 3_000

/**
 * A member that is in the group after an outage has every write and durable message that was confirmed before. Where an
 * exception lets a member lose a write, it gets its copy in the event `discarded`.
 */
export function* noLostWrite(history: OutageHistory): Generator<OutageFinding> {
  yield* silentLosses(history)
  const lost = new Set<number>()
  for (const read of history.all('read')) {
    const calm = history.all('calm').findLast(({ atMs }) => atMs <= read.atMs)!
    const kept = { write: read.writes, send: read.messages }
    for (const op of ['write', 'send'] as const)
      for (const confirmed of history.confirmed(op)) {
        const { call, outcome } = confirmed
        if (outcome.atMs >= calm.atMs || kept[op]?.includes(call) !== false || lost.has(call)) continue
        const excuse = history.scope.hasLogs ? undefined : excuseOf(history.upTo(read), confirmed, read)
        if (excuse !== KEPT) lost.add(call)
        yield excuse ?? {
          process: read.process,
          atMs: read.atMs,
          what: `lacks ${history.nameOf(call)} ${at(read)}, which ${outcome.process} had confirmed ${at(outcome)}`,
        }
      }
  }
}

function* silentLosses(history: OutageHistory): Generator<OutageFinding> {
  const confirmed = new Set(history.confirmed('write').map(({ call }) => call))
  const holdings = new Map<string, number[]>()
  for (const entry of history.entries) {
    const { process, atMs } = entry
    if (entry.type === 'apply') holdings.get(process)?.push(entry.write)
    if (entry.type !== 'copy') continue
    const told = history.all('discarded', process).flatMap(event => (event.atMs >= atMs ? event.writes : []))
    const lost = holdings
      .get(process)
      ?.find(write => confirmed.has(write) && ![...entry.writes, ...told].includes(write))
    if (lost !== undefined)
      yield {
        process,
        atMs: entry.atMs,
        what: `lost the confirmed ${history.nameOf(lost)} ${at(entry)}, without the event discarded`,
      }
    holdings.set(process, [...entry.writes])
  }
}

type Confirmed = OutageCall & { readonly outcome: OutageRecord<'return'> }

function excuseOf(history: OutageHistory, write: Confirmed, read: OutageRecord<'read'>): OutageException | undefined {
  const holders = holdersOf(history, write)
  // Only the last copy counts, because a holder can lose the write in one merge and get it back in the next.
  const hasOutlived = (process: string): boolean => {
    const last = history.all('copy', process).findLast(({ atMs }) => atMs > holders.get(process)!)
    return history.stopMs(process) === Infinity || last?.writes.includes(write.call) === false
  }
  const outliving = [...holders.keys()].filter(hasOutlived)
  if (outliving.length === 0) return 'write lost with its last holder'
  const isServer = (process: string): boolean => history.all('start', process).some(votes)
  if (history.scope.hasAllStakeholders && outliving.some(isServer) && !hadExtraVoter(history)) return undefined
  if (wasPresumedLost(history, write, read, holders)) return 'write lost after a report of a possible loss'
  const rivals = rivalsOf(history, write, read, holders)
  if (wonBehindPartition(history, write, rivals, holders)) return 'write lost to a group that wrote behind a partition'
  const keeps = (process: string): boolean =>
    history.stopMs(process) === Infinity &&
    awaitsSilentHost(history, process) &&
    history
      .all('copy', process)
      .every(({ atMs, writes }) => atMs <= holders.get(process)! || writes.includes(write.call))
  // Without logs and a stated size, nothing prevents a second group behind a partition.
  const isSecondGroup = history.scope.size === 'none' && wasFoundedApart(history, read)
  return [...holders.keys()].some(keeps) && isSecondGroup ? KEPT : undefined
}

/** Whether more voters have run at once than `servers` says, so that a new lineage could do without one of them. */
const hadExtraVoter = (history: OutageHistory): boolean =>
  history.all('start').some(({ atMs }) => history.running(atMs).filter(votes).length > history.scope.servers)

/** Whether the reader's group continues from a survivor that lacked the write, and that has warned of such a loss. */
function wasPresumedLost(
  history: OutageHistory,
  write: Confirmed,
  read: OutageRecord<'read'>,
  holders: ReadonlyMap<string, number>,
): boolean {
  const { lineage } = history.viewAt(read.process)!
  return history
    .all('warning')
    .filter(({ code, atMs }) => code === POSSIBLE_LOSS && atMs >= write.atMs)
    .filter(({ process, atMs }) => atMs < (holders.get(process) ?? Infinity))
    .some(({ process, atMs }) => descendants(history, process, atMs).has(lineage))
}

/** The lineages that a process has entered from that time on, and those that their members have entered later. */
function descendants(history: OutageHistory, process: string, fromMs: number): Set<string> {
  const [processes, lineages] = [new Set([process]), new Set<string>()]
  for (const view of history.all('view')) {
    if (view.atMs < fromMs || !(processes.has(view.process) || lineages.has(view.lineage))) continue
    processes.add(view.process)
    lineages.add(view.lineage)
  }
  return lineages
}

/** Whether the lineage in which this happened began while the network was disturbed. */
function wasFoundedApart(history: OutageHistory, { process, atMs }: OutageRecord): boolean {
  const lineage = history.viewAt(process, atMs)?.lineage
  const first = history.all('view').find(view => view.lineage === lineage)
  return first !== undefined && history.wasDisturbed(first.atMs - MEETING_MS, first.atMs)
}

/** The processes that got the write, and when. */
function holdersOf(history: OutageHistory, { call, process, outcome }: Confirmed): Map<string, number> {
  const got = [
    ...history.all('apply').filter(({ write }) => write === call),
    ...history.all('copy').filter(({ writes }) => writes.includes(call)),
  ]
  const { lineage, voters } = history.viewAt(process, outcome.atMs)!
  const witnesses = history.running(outcome.atMs).filter(start => {
    const isSteady = history.viewAt(start.process, outcome.atMs - FETCH_MS)?.lineage === lineage
    const hasStayed = history.all('excluded', start.process).every(({ atMs }) => atMs > outcome.atMs)
    return start.role === 'witness' && voters.includes(start.name) && isSteady && hasStayed
  })
  const holders = new Map(witnesses.map(witness => [witness.process, outcome.atMs]))
  for (const entry of got) holders.set(entry.process, Math.min(entry.atMs, holders.get(entry.process) ?? Infinity))
  return holders
}

/**
 * The changes that processes without the write have applied in another lineage, and that have won: they are in the
 * reader's map, or in the one for which the last holder gave the write up. That one may have been lost since.
 */
function rivalsOf(
  history: OutageHistory,
  write: Confirmed,
  read: OutageRecord<'read'>,
  holders: ReadonlyMap<string, number>,
): OutageRecord<'apply'>[] {
  const { lineage } = history.viewAt(write.process, write.outcome.atMs)!
  const lossOf = (process: string): OutageRecord<'copy'> | undefined =>
    history
      .all('copy', process)
      .find(({ atMs, writes }) => atMs > holders.get(process)! && !writes.includes(write.call))
  const endOf = (process: string): number => lossOf(process)?.atMs ?? history.stopMs(process)
  const last = [...holders.keys()].reduce((a, b) => (endOf(b) > endOf(a) ? b : a))
  const winners = [...read.writes, ...(lossOf(last)?.writes ?? [])]
  return history
    .all('apply')
    .filter(({ write, process, atMs }) => winners.includes(write) && history.viewAt(process, atMs)?.lineage !== lineage)
    .filter(({ process, atMs }) => atMs < (holders.get(process) ?? Infinity))
}

/**
 * Whether the state that continues comes from processes that never had the write, and one of the two sides wrote while
 * the network kept them apart. Without logs a majority that restarts there cannot know of the write, and only one
 * side's writes can survive. Without a stated size, the side that wins must have been at least as large.
 */
function wonBehindPartition(
  history: OutageHistory,
  write: Confirmed,
  rivals: readonly OutageRecord<'apply'>[],
  holders: ReadonlyMap<string, number>,
): boolean {
  const own = history.viewAt(write.process, write.outcome.atMs)!
  const wasApart = ({ atMs }: OutageRecord) => history.wasDisturbed(atMs - MEETING_MS, atMs)
  const lineageOf = ({ process, atMs }: OutageRecord) => history.viewAt(process, atMs)?.lineage
  if (!rivals.some(apply => wasApart(write.outcome) || (apply.atMs > write.atMs && wasApart(apply)))) return false
  if (history.scope.size !== 'none') return true
  const lineages = new Set(rivals.map(lineageOf))
  const isHolder = (name: string, atMs: number) =>
    history.running(atMs).some(start => start.name === name && (holders.get(start.process) ?? Infinity) <= atMs)
  return history
    .all('view')
    .filter(({ lineage, voters, atMs }) => lineages.has(lineage) && !voters.some(name => isHolder(name, atMs)))
    .some(({ voters, others }) => voters.length + others.length >= own.voters.length)
}
