import { isWrite, STATES, type StateCall, type StateHistory, type StateRecord } from '../history.js'
import type { StateFinding } from './checker.js'
import { withHoldings } from './holdings.js'
import { isLossAccepted, isTakenForDead } from './no-lost-write.js'

/** No copy has a write twice, and no final copy has one whose caller was told that it had no effect. */
export function* atMostOnce(history: StateHistory): Generator<StateFinding> {
  for (const state of STATES) {
    for (const [entry, holdings] of withHoldings(history, state)) {
      const { process } = entry
      if (entry.type === 'apply' && holdings.get(process)?.includes(entry.write))
        yield { process, what: `applied ${history.nameOf(entry.write)} twice` }
      if (entry.type !== 'copy') continue
      const twice = entry.writes.find((write, i) => entry.writes.indexOf(write) !== i)
      if (twice !== undefined) yield { process, what: `has ${history.nameOf(twice)} twice` }
    }
    for (const { process, writes } of history.finalCopies(state).slice(0, 1)) {
      for (const write of writes) {
        const call = history.calls.get(write)
        const outcome = call?.outcome
        if (call?.state !== state || !isWrite(call)) yield { process, what: `has ${write}, which nobody wrote` }
        else if (outcome?.type === 'reject' ? outcome.code === 'ERR_TUTTI_EXCLUDED' : outcome?.won === false)
          yield { process, what: `has ${history.nameOf(write)}, which was reported as not applied` }
      }
    }
  }
}

/** When a write is confirmed, the caller's copy has it. */
export function* readYourWrites(history: StateHistory): Generator<StateFinding> {
  for (const state of STATES) {
    for (const [entry, holdings] of withHoldings(history, state)) {
      if (entry.type !== 'return' || !history.isConfirmed(entry.call)) continue
      const call = history.calls.get(entry.call)!
      if (call.state === state && holdings.get(call.process)?.includes(call.call) === false)
        yield { process: call.process, what: `lacks its own ${history.nameOf(call.call)} when the call returns` }
    }
  }
}

/** In the end all copies have the same writes in the same order. */
export function* equalCopies(history: StateHistory): Generator<StateFinding> {
  if (history.all('unsettled').length > 0) return
  for (const state of STATES) {
    const [first, ...others] = history.finalCopies(state)
    for (const { process, writes } of others)
      if (writes.join() !== first.writes.join())
        yield { process, what: `ends with another ${state} than ${first.process}` }
  }
}

/**
 * A copy that has just been opened has the earlier confirmed writes of its lineage, if any member still holds them. If
 * their holders have left or died, the group warns of the loss.
 */
export function* noStaleOpen(history: StateHistory): Generator<StateFinding> {
  for (const state of STATES) {
    for (const [entry, holdings] of withHoldings(history, state)) {
      if (entry.type !== 'copy' || entry.why !== 'opened') continue
      const { process, atMs, writes } = entry
      const open = history
        .all('call', process)
        .findLast(call => call.op === 'open' && call.state === state && call.atMs <= atMs)
      const isOwed = (write: StateCall) =>
        write.outcome!.atMs < (open?.atMs ?? atMs) &&
        history.lineageAt(write.outcome!) === history.lineageAt(entry) &&
        !isLossAccepted(history, write, atMs)
      const missing = [...holdings]
        .filter(([holder]) => open === undefined || !hadLeft(history, holder, open, atMs))
        .flatMap(([holder, held]) =>
          held
            .filter(write => !writes.includes(write) && history.isConfirmed(write))
            .filter(write => !isTakenForDead(history, holder, history.calls.get(write)!, atMs)),
        )
        .find(write => isOwed(history.calls.get(write)!))
      if (missing !== undefined)
        yield {
          process,
          atMs,
          what: `opened the ${state} at ${Math.round(atMs)} ms without ${history.nameOf(missing)}`,
        }
      const unreported = [...history.calls.values()]
        .filter(write => write.state === state && history.isConfirmed(write.call) && !writes.includes(write.call))
        .find(write => isOwed(write) && !isLossKnown(history, write, entry))
      if (missing === undefined && unreported !== undefined) {
        const what = `opened the ${state} at ${Math.round(atMs)} ms without ${history.nameOf(unreported.call)}`
        yield { process, atMs, what: `${what}, and nobody warned of the loss` }
      }
    }
  }
}

/**
 * Whether a member has warned of a loss of the state since that write, or had no need to: an application has closed the
 * state.
 */
function isLossKnown(history: StateHistory, write: StateCall, opened: StateRecord<'copy'>): boolean {
  const isBetween = ({ atMs }: StateRecord): boolean => atMs >= write.atMs && atMs <= opened.atMs
  const isReport = ({ code, text }: StateRecord<'warning'>): boolean =>
    code === 'TUTTI_STATE_LOST' && text.includes(`state ${opened.state} `)
  return (
    history.all('warning').filter(isBetween).some(isReport) ||
    history.all('close').some(close => close.state === opened.state && isBetween(close))
  )
}

/** Whether a process began to leave before a call of another one, and was out of the view when that ended. */
function hadLeft(history: StateHistory, process: string, call: StateRecord<'call'>, endMs: number): boolean {
  const view = history.all('view', call.process).findLast(({ atMs }) => atMs <= endMs)
  const [name] = process.split('#')
  if (view === undefined || view.voters.includes(name) || view.others.includes(name)) return false
  return history.all('call', process).some(({ op, atMs }) => op === 'leave' && atMs < call.atMs)
}
