import { STATES, type StateCall, type StateHistory, type StateName, type StateRecord } from '../history.js'
import type { StateException, StateFinding } from './checker.js'
import { withHoldings } from './holdings.js'

/** A keeper does not show its copy. It counts as a holder once the map has been in use in its view for this long. */
const KEEPER_MS = 200

/**
 * A confirmed write survives while a member that applied it keeps the state open, a keeper runs, or the logs have
 * it. A member may lose it in a merge of two groups that both made changes, or by an operator's decision, and then gets
 * its copy in the event `discarded`. With all stakeholders, only the operator's decision is left.
 */
export function* noLostWrite(history: StateHistory): Generator<StateFinding> {
  for (const state of STATES) {
    const excused = new Map<number, StateException>()
    yield* lossesOfHolders(history, state, excused)
    const [final] = history.finalCopies(state)
    for (const write of history.calls.values()) {
      if (write.state !== state || !history.isConfirmed(write.call)) continue
      if (final === undefined || final.writes.includes(write.call)) continue
      const lacks = (why: string) => ({ process: final.process, what: `lacks ${history.nameOf(write.call)}, ${why}` })
      const keeper = keeperOf(history, write)
      if (history.scope.hasLogs) yield lacks('which was confirmed in a group with logs')
      else if (keeper === undefined) yield excused.get(write.call) ?? 'write lost with its last holder'
      else yield excuseOf(history, write, keeper, final.atMs) ?? lacks(`which ${keeper} had to keep`)
    }
  }
}

function* lossesOfHolders(
  history: StateHistory,
  state: StateName,
  excused: Map<number, StateException>,
): Generator<StateFinding> {
  for (const [entry, holdings] of withHoldings(history, state)) {
    if (entry.type !== 'copy') continue
    const { process, atMs } = entry
    const before = holdings.get(process) ?? []
    const discarded = history.all('discarded', process).filter(event => event.state === state && event.atMs === atMs)
    for (const write of before.filter(write => history.isConfirmed(write) && !entry.writes.includes(write))) {
      const excuse = excuseOf(history, history.calls.get(write)!, process, atMs, before)
      const isTold = discarded.some(({ writes }) => writes.includes(write))
      if (excuse !== undefined && isTold) excused.set(write, excuse)
      else {
        const why = isTold ? 'although no other group had made changes' : 'without the event discarded'
        yield { process, atMs, what: `lost the confirmed ${history.nameOf(write)} at ${Math.round(atMs)} ms, ${why}` }
        break
      }
    }
  }
}

/**
 * Returns the reason why `holder` may have lost a write by `atMs`, if there is one.
 * @param known  the writes in the lost copy
 */
function excuseOf(
  history: StateHistory,
  write: StateCall,
  holder: string,
  atMs: number,
  known: readonly number[] = [],
): StateException | undefined {
  const isRival = (change: StateRecord<'apply'>): boolean => {
    const lineage = history.lineageAt(change)
    if (change.state !== write.state || change.atMs > atMs || known.includes(change.write)) return false
    if (lineage === history.lineageAt(write.outcome!)) return false
    // A change that was requested after the holder had arrived with the write is not that of another group.
    const calledMs = history.calls.get(change.write)!.atMs
    const view = history.all('view', holder).findLast(view => view.atMs < calledMs)
    return view?.lineage !== lineage || (view!.atMs < write.atMs && wasEstablished(history, write))
  }
  if (!history.scope.hasAllStakeholders) {
    if (history.all('apply').some(isRival)) return 'write lost in a merge'
    if (isTakenForDead(history, holder, write, atMs)) return 'write lost behind a rejecting firewall'
  }
  return isLossAccepted(history, write, atMs) ? 'write lost by acceptLoss' : undefined
}

/**
 * Whether the lineage that confirmed a write was entitled to: it had had the expected members, or a survivor had
 * continued it from another one.
 */
function wasEstablished(history: StateHistory, { outcome }: StateCall): boolean {
  const { options } = history.scope
  const views = history.all('view').filter(({ lineage }) => lineage === history.lineageAt(outcome!))
  const proves = (view: StateRecord<'view'>): boolean => {
    const before = history.all('view', view.process).findLast(({ atMs }) => atMs < view.atMs)
    const size = view.voters.length + view.others.length
    const isContinued = before?.lineage !== view.lineage && (size === 1 || before?.id === view.id - 1)
    return isContinued || size >= (options?.expect ?? 1)
  }
  return views.some(view => view.atMs <= outcome!.atMs && proves(view))
}

/** Whether an operator gave up the state between a write and `atMs`. */
export function isLossAccepted(history: StateHistory, write: StateCall, atMs: number): boolean {
  return [...history.calls.values()].some(
    call =>
      call.op === 'acceptLoss' &&
      call.state === write.state &&
      call.atMs <= atMs &&
      (call.outcome?.atMs ?? Infinity) >= write.atMs,
  )
}

/** A witness, or a server that keeps every map, that held a write and ran until the end. */
function keeperOf(history: StateHistory, write: StateCall): string | undefined {
  const { state, outcome } = write
  if (state !== 'map') return undefined
  const view = history.viewAt(outcome!)
  const isSame = (other?: StateRecord<'view'>) => other?.lineage === view?.lineage && other?.id === view?.id
  const hadTime = (earlier: StateRecord<'apply'>) =>
    earlier.state === state && earlier.atMs <= outcome!.atMs - KEEPER_MS && isSame(history.viewAt(earlier))
  if (!history.all('apply').some(hadTime)) return undefined
  const areServersKeepers = history.scope.keepsMaps === true && !isClosedSince(history, write)
  const isKeeper = ({ process, role }: StateRecord<'start'>): boolean =>
    (role === 'witness' || (areServersKeepers && view!.voters.includes(process.split('#')[0]))) &&
    history.stopMs(process) === Infinity &&
    history.all('view', process).some(isSame)
  return history.all('start').findLast(isKeeper)?.process
}

/** Whether the last process that had the map open has closed it since a write. That ends the map. */
function isClosedSince(history: StateHistory, write: StateCall): boolean {
  return withHoldings(history, 'map').some(
    ([entry, holdings]) => entry.type === 'close' && entry.atMs >= write.atMs && holdings.size === 1,
  )
}

/**
 * Whether a firewall has refused a holder's port after a write, and a process on its other side has warned of the loss
 * by `atMs`. Without logs, such a holder counts as dead.
 */
export function isTakenForDead(history: StateHistory, holder: string, write: StateCall, atMs: number): boolean {
  const hasWarned = ({ process, atMs: fromMs }: StateRecord): boolean =>
    history
      .all('warning', process)
      .filter(({ code, text }) => code === 'TUTTI_STATE_LOST' && text.includes(write.state!))
      .some(warning => warning.atMs >= fromMs && warning.atMs <= atMs)
  const opposite = history
    .all('firewall', holder)
    .filter(own => own.atMs >= write.atMs)
    .flatMap(own => history.all('firewall').filter(other => other.id === own.id && other.isInside !== own.isInside))
  return !history.scope.hasLogs && opposite.some(hasWarned)
}
