import { isDeepStrictEqual } from 'node:util'
import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, judge, type WorkloadCheckers } from '../../cluster/checker.js'
import {
  ACCOUNT,
  COUNTER,
  type EntriesHistory,
  type EntriesRecord,
  PRIVATE,
  REGISTER,
  sumOfBalances,
} from './history.js'
import { firstNonLinearizable, type RegisterCall } from './linearizability.js'

/** A member that is paused while it receives the map starts its timers late. */
const LATE_MS_MAX = 1_500
/** Less than any two turns of members are apart. */
const INSTANT_MS = 1e-6
const EXPECTED_CODES = ['ERR_TUTTI_EXCLUDED', 'ERR_TUTTI_FATE_UNKNOWN', 'ERR_TUTTI_LEFT']

type Operation = EntriesRecord<'call'> & { returned?: EntriesRecord<'return'>; rejected?: EntriesRecord<'reject'> }

/** A history, with its calls by number. */
interface Run {
  readonly history: EntriesHistory
  readonly calls: ReadonlyMap<number, Operation>
  /** A timer that was read from a log may then end early or late. */
  readonly clocksDiffer: boolean
}

const found = ({ process, atMs }: EntriesRecord, what: string): Finding => ({
  process,
  atMs,
  what: `${what} (at ${atMs.toFixed(1)} ms)`,
})

const callsOf = ({ calls }: Run, op: Operation['op']): Operation[] => [...calls.values()].filter(call => call.op === op)

/** The call that wrote that value. */
const writeOf = ({ calls }: Run, key: string, value: number | undefined): Operation | undefined =>
  key === COUNTER || key.startsWith(ACCOUNT) || value === undefined ? undefined : calls.get(value)

const isBefore = (earlier: EntriesRecord | undefined, later: EntriesRecord): boolean =>
  earlier !== undefined && earlier.atMs < later.atMs

const isRefused = ({ rejected }: Operation): boolean => rejected?.code === 'ERR_TUTTI_EXCLUDED'

/** The writes of private keys that were confirmed before `entry`. */
const confirmedBefore = (run: Run, entry: EntriesRecord): Operation[] =>
  callsOf(run, 'set').filter(({ key, returned }) => key!.startsWith(PRIVATE) && isBefore(returned, entry))

/** An entry expires only if it has a `ttl`, and that has passed since its call. */
function* neverEarly(run: Run): Generator<Finding> {
  for (const event of run.history.all('event')) {
    if (event.cause !== 'expired') continue
    const write = writeOf(run, event.key, event.previous)
    const { atMs = 0, ttl = Number.POSITIVE_INFINITY } = write ?? {}
    if (event.atMs >= atMs + ttl) continue
    if (run.clocksDiffer && Number.isFinite(ttl) && !wasTimerRunning(run, write!)) continue
    yield found(event, `saw ${event.key} expire after ${event.atMs - atMs} of ${ttl} ms`)
  }
}

/** Whether the view in which the entry expired had a process that could tell the age of its write. */
function wasTimerRunning({ history }: Run, write: Operation): boolean {
  const events = history.all('event').filter(event => event.key === write.key)
  const first = events.find(event => event.cause === 'expired' && event.previous === write.call)!
  const writes = events.filter(
    ({ cause, value, atMs }) => cause === 'write' && value === write.call && atMs <= first.atMs,
  )
  const isIn = ({ members }: EntriesRecord<'view'>, process: string) =>
    history.all('view', process).some(({ self }) => members.includes(self))
  // `open` expires an entry without an event. The first one then comes from a process that catches up.
  const views = history.all('view').filter(({ atMs }) => atMs <= first.atMs)
  const missed = views.filter(view => isBefore(write, view) && !isIn(view, first.process))
  const current = views.filter(({ process }) => process === first.process).slice(-1)
  // A process that catches up from its log goes by the writer's clock, if the writer is there.
  return [...missed, ...current].every(view =>
    writes.some(
      event => isIn(view, event.process) && (isFirstHand(history, event, write) || isIn(view, write.process)),
    ),
  )
}

/** Whether the process saw the write as it was delivered, and not after an exclusion. */
const isFirstHand = (history: EntriesHistory, event: EntriesRecord<'event'>, write: Operation): boolean =>
  event.cause === 'write' &&
  history.all('view', event.process).some(({ self, atMs }) => self === event.self && atMs <= write.atMs)

/** In a calm group, no entry is more than 1.5 s overdue, counted from when the first process saw it. */
function* neverLate(run: Run): Generator<Finding> {
  const { history } = run
  for (const calm of history.all('calm')) {
    for (const [key, value] of Object.entries(calm.copy)) {
      const write = writeOf(run, key, value)
      if (write?.ttl === undefined) continue
      const seen = history
        .all('event')
        .filter(event => event.key === key && event.value === value && isBefore(event, calm))
      const starts = mayHaveRestarted(run, write, seen, calm) ? seen : seen.slice(0, 1)
      const startMs = Math.max(write.atMs, ...starts.map(({ atMs }) => atMs))
      const lateMs = calm.atMs - startMs - write.ttl - sleptMs(history, startMs, calm.atMs)
      if (lateMs > LATE_MS_MAX) yield found(calm, `still has ${key}, ${Math.round(lateMs)} ms after its time`)
    }
  }
}

/** Whether a process that got the entry later may have given it up to its whole time again. */
function mayHaveRestarted(
  { history, clocksDiffer }: Run,
  write: Operation,
  seen: readonly EntriesRecord<'event'>[],
  calm: EntriesRecord<'calm'>,
): boolean {
  const hasRunIn = (fromMs: number, process: string) => history.stopMs(process) >= fromMs
  if (history.all('view').some(view => view.isOlder && isBefore(view, calm) && hasRunIn(write.atMs, view.process)))
    return true
  return clocksDiffer && !seen.some(event => hasRunIn(calm.atMs, event.process) && isFirstHand(history, event, write))
}

/** For how long hosts were suspended in that period. Their timers stood still. */
const sleptMs = (history: EntriesHistory, fromMs: number, untilMs: number): number =>
  history
    .all('pause')
    .filter(({ how }) => how === 'suspend')
    .reduce((sum, { atMs, ms }) => sum + Math.max(0, Math.min(atMs + ms, untilMs) - Math.max(atMs, fromMs)), 0)

/** A confirmed permanent write stays, also if it has raced with an expiry. */
function* renewal(run: Run): Generator<Finding> {
  for (const calm of run.history.all('calm'))
    for (const { key, call, ttl, ephemeral } of confirmedBefore(run, calm))
      if (ttl === undefined && !ephemeral && !(calm.copy[key!] >= call))
        yield found(calm, `has lost the write ${call} of ${key}`)
}

/** In a calm group all copies are equal. */
function* agreement({ history }: Run): Generator<Finding> {
  const calms = history.all('calm')
  for (const calm of calms) {
    const first = calms.find(({ atMs }) => atMs === calm.atMs)!
    if (!isDeepStrictEqual(calm.copy, first.copy)) yield found(calm, `has other entries than ${first.process}`)
  }
}

/** An ephemeral entry goes in the turn of the view without its owner, and not before. */
function* goesWithOwner(run: Run): Generator<Finding> {
  const views = run.history.all('view')
  const livesOf = (owner: string) => new Set(views.filter(({ process }) => process === owner).map(({ self }) => self))
  const current = new Map<string, readonly string[]>()
  for (const entry of run.history.entries) {
    if (entry.type === 'view') current.set(entry.process, entry.members)
    const isPresent = (life: string) => current.get(entry.process)?.includes(life)
    if (entry.type === 'event' && entry.cause === 'left') {
      const write = writeOf(run, entry.key, entry.previous)
      if (!write?.ephemeral || [...livesOf(write.process)].every(isPresent))
        yield found(entry, `saw ${entry.key} go without an owner that has left`)
    } else if (entry.type === 'view' || entry.type === 'calm') {
      for (const [key, value] of Object.entries(entry.copy ?? {})) {
        const write = writeOf(run, key, value)
        if (write?.ephemeral && ![...livesOf(write.process)].some(isPresent))
          yield found(entry, `has ${key} in a view without ${write.process}`)
      }
    }
  }
}

/** In a calm group, a process has the ephemeral entries that only it writes. */
function* returnsWithOwner(run: Run): Generator<Finding> {
  for (const calm of run.history.all('calm'))
    for (const { key, call, ephemeral, process } of confirmedBefore(run, calm))
      if (ephemeral && process === calm.process && !(calm.copy[key!] >= call))
        yield found(calm, `lacks its own entry ${key}`)
}

/** Sums are distinct and follow the order of the calls. The counter has every confirmed call, and no refused one. */
function* increment(run: Run): Generator<Finding> {
  const calls = callsOf(run, 'increment')
  const confirmed = calls.filter(({ returned }) => returned !== undefined)
  const sumOf = ({ returned }: Operation) => returned!.result as number
  for (const call of confirmed) {
    const rival = confirmed.find(
      other =>
        other !== call && (isBefore(other.returned, call) ? sumOf(other) >= sumOf(call) : sumOf(other) === sumOf(call)),
    )
    if (rival !== undefined) yield found(call.returned!, `got ${sumOf(call)}, and ${rival.process} ${sumOf(rival)}`)
  }
  for (const calm of run.history.all('calm')) {
    const min = confirmed.filter(({ returned }) => isBefore(returned, calm)).length
    const max = calls.filter(call => isBefore(call, calm) && !isRefused(call)).length
    const count = calm.copy[COUNTER] ?? 0
    if (count < min || count > max) yield found(calm, `counts ${count} after ${min} to ${max} increments`)
  }
}

/**
 * Transfers with `updateMany` keep the sum of the balances at every read, also in a listener and in a watcher's copy.
 */
function* transfers({ history }: Run): Generator<Finding> {
  for (const entry of history.entries) {
    const copy = 'copy' in entry ? entry.copy : undefined
    const { of, sum } = entry.type === 'audit' ? entry : { of: 'map', sum: sumOfBalances(Object.entries(copy ?? {})) }
    if (sum !== 0) yield found(entry, `has a ${of} whose balances add up to ${sum}`)
  }
}

/** Only a value that meets a condition is deleted, by one call, and none remains after such a call. */
function* conditionalDelete(run: Run): Generator<Finding> {
  const calls = callsOf(run, 'delete-if')
  for (const event of run.history.all('event'))
    if (
      event.value === undefined &&
      event.cause === 'write' &&
      !event.key.startsWith(ACCOUNT) &&
      event.key !== REGISTER &&
      !calls.some(({ expected }) => expected === event.previous)
    )
      yield found(event, `saw ${event.key} deleted, although no condition allowed it`)
  const deleted = new Set<number | undefined>()
  for (const { key, expected, returned } of calls) {
    if (returned === undefined) continue
    if (returned.copy?.[key!] === expected) yield found(returned, `still has ${key}, which meets the condition`)
    if (returned.result && deleted.has(expected)) yield found(returned, `has deleted ${key} a second time`)
    if (returned.result) deleted.add(expected)
  }
}

/** Reads then see every write that was confirmed before the call. */
function* sync(run: Run): Generator<Finding> {
  for (const call of callsOf(run, 'sync')) {
    const { returned } = call
    for (const { key, call: write, ttl, ephemeral } of returned === undefined ? [] : confirmedBefore(run, call))
      if (ttl === undefined && !ephemeral && !(returned!.copy![key!] >= write))
        yield found(returned!, `does not see the confirmed write ${write} of ${key}`)
  }
}

/** Writes, reads after `sync`, and reads under a lock each take effect at one moment between call and result. */
function* linearizable(run: Run): Generator<Finding> {
  const calls = [...run.calls.values()].filter(call => call.key === REGISTER && !isRefused(call))
  const wrong = firstNonLinearizable(calls.flatMap(call => registerCallsOf(run, call).map(each => ({ ...each, call }))))
  if (wrong === undefined) return
  const { op, call, returned } = wrong.call
  yield found(returned!, `got ${returned!.result} from ${op} ${call}, which no order of the calls explains`)
}

function registerCallsOf(run: Run, { op, call, atMs, returned }: Operation): RegisterCall[] {
  const period = { fromMs: atMs, untilMs: returned?.atMs ?? Infinity }
  if (op === 'set' || op === 'delete')
    return [{ ...period, accepts: () => true, writes: { value: op === 'set' ? call : undefined } }]
  if (op === 'add')
    return returned?.result === false
      ? [{ ...period, accepts: value => value !== undefined }]
      : [{ ...period, accepts: value => value === undefined, writes: { value: call } }]
  if (returned === undefined) return []
  // A holder also sees what earlier holders wrote while it was waiting for the lock.
  const held = run.history.all('held')
  const token = held.find(each => each.call === call)?.token ?? -1n
  const earlierMs = held.flatMap(each =>
    each.token < token && run.calls.get(each.call)!.op === 'set' ? each.atMs : [],
  )
  const fromMs = Math.min(period.untilMs, Math.max(atMs, ...earlierMs.map(ms => ms + INSTANT_MS)))
  return [{ ...period, fromMs, accepts: value => value === returned.result }]
}

/** Each event continues the watcher's own copy, which equals the map in a calm group. */
function* watch({ history }: Run): Generator<Finding> {
  const copies = new Map<string, Record<string, number>>()
  for (const entry of history.entries) {
    const copy = copies.getOrInsertComputed(entry.process, () => ({}))
    if (entry.type === 'event') {
      if (copy[entry.key] !== entry.previous) yield found(entry, `has missed a change of ${entry.key}`)
      if (entry.value === undefined) delete copy[entry.key]
      else copy[entry.key] = entry.value
    } else if (entry.type === 'calm' && !isDeepStrictEqual(copy, entry.copy))
      yield found(entry, 'has a watcher whose copy differs from the map')
  }
}

/** No call fails without a documented reason, and the group heals without an operator. */
function* noErrors({ history }: Run): Generator<Finding> {
  for (const entry of history.entries)
    if (entry.type === 'error' || (entry.type === 'reject' && !EXPECTED_CODES.includes(entry.code)))
      yield found(entry, entry.message)
}

export const ENTRY_CHECKERS: WorkloadCheckers<Run> = {
  'never-early': neverEarly,
  'never-late': neverLate,
  renewal,
  'equal-entries': agreement,
  'goes-with-owner': goesWithOwner,
  'returns-with-owner': returnsWithOwner,
  increment,
  transfers,
  'conditional-delete': conditionalDelete,
  sync,
  linearizable,
  watch,
  'no-errors': noErrors,
}

export function checkEntries(history: EntriesHistory, clocksDiffer = false): Violation[] {
  const calls = new Map<number, Operation>(history.all('call').map(call => [call.call, { ...call }]))
  for (const entry of history.all('return')) calls.get(entry.call)!.returned = entry
  for (const entry of history.all('reject')) calls.get(entry.call)!.rejected = entry
  return judge(ENTRY_CHECKERS, { history, calls, clocksDiffer }).violations
}
