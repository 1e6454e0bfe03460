import { DISK_FAILURE } from '../../../cluster/faults.js'
import type { StateCall, StateHistory } from '../history.js'
import type { StateFinding } from './checker.js'

/** The group reports a wait after two seconds, and starts counting again when another call becomes the oldest. */
const SILENCE_MS_MAX = 6_000

/** A call that takes long reports what it waits for. A lock may wait for its holder without a report. */
export function* noSilentWait(history: StateHistory): Generator<StateFinding> {
  const lastMs = history.entries.at(-1)?.atMs ?? 0
  for (const { call, op, process, atMs, outcome } of history.calls.values()) {
    const endMs = outcome?.atMs ?? Math.min(history.stopMs(process), lastMs)
    const waitedMs = endMs - atMs - history.pausedMs(process, atMs, endMs)
    if (op === 'lock' || waitedMs <= SILENCE_MS_MAX) continue
    // A report is not repeated while the process makes no progress, or while an earlier call still waits.
    const progressMs = history.all('apply', process).findLast(entry => entry.atMs <= atMs)?.atMs ?? 0
    const oldest = [...history.calls.values()].find(
      other => other.process === process && (other.outcome?.atMs ?? Infinity) > atMs,
    )!
    const sinceMs = Math.min(progressMs, oldest.atMs)
    if (!history.all('waiting', process).some(report => report.atMs >= sinceMs && report.atMs <= endMs))
      yield { process, what: `waited ${Math.round(waitedMs)} ms for ${history.nameOf(call)} without a report` }
  }
}

/** Once all hosts run and can reach each other, they form one view with a leader, and every call settles. */
export function* healing(history: StateHistory): Generator<StateFinding> {
  const stuck = history.all('end').flatMap(({ process }) => {
    const pending = [...history.calls.values()].find(call => call.process === process && call.outcome === undefined)
    return pending === undefined ? [] : { process, what: `still waits for ${history.nameOf(pending.call)}` }
  })
  yield* stuck
  if (stuck.length > 0) return
  for (const { process } of history.all('unsettled')) yield { process, what: 'ends without a common view or a leader' }
}

/** No member emits `error`, and calls reject only for the documented reasons. */
export function* noErrors(history: StateHistory): Generator<StateFinding> {
  for (const { process, message } of history.all('error')) yield { process, what: `had the error ${message}` }
  for (const { process, call, code, message, atMs } of history.all('reject'))
    if (!isExplained(history, history.calls.get(call)!, code, atMs))
      yield { process, atMs, what: `had ${history.nameOf(call)} rejected with ${code}: ${message}` }
}

function isExplained(
  history: StateHistory,
  { op, process, state, atMs }: StateCall,
  code: string,
  endMs: number,
): boolean {
  const isLeaving = history.all('call', process).some(call => call.op === 'leave' && call.atMs <= endMs)
  const isClosed = history
    .all('close', process)
    .some(close => close.state === state && close.atMs >= atMs && close.atMs <= endMs)
  // A member that stops by itself ends its calls before it closes its log and emits the cause.
  const hasFailed = history.all('stop', process).some(stop => stop.how === DISK_FAILURE && stop.atMs - endMs < 100)
  if (code === 'ERR_TUTTI_LEFT') return isLeaving || isClosed || hasFailed
  // The state may have ended with its last holder since the report.
  if (code === 'ERR_TUTTI_OPTION') return op === 'acceptLoss'
  if (code === 'ERR_TUTTI_LEAVE_TIMEOUT') return isLeaving
  const isRetried = op === 'join' || op === 'open' || op === 'lock' || op === 'runOnce'
  return !isRetried && (code === 'ERR_TUTTI_EXCLUDED' || code === 'ERR_TUTTI_FATE_UNKNOWN')
}
