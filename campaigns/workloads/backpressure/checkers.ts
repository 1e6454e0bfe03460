import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, judge, type WorkloadCheckers } from '../../cluster/checker.js'
import {
  type ApiCall,
  type BackpressureHistory,
  type BackpressureMessage,
  type Failure,
  pathOf,
  type Reception,
  type Tenure,
} from './history.js'

/** The most that the read-ahead counts for a message in addition to its bytes. */
const MESSAGE_OVERHEAD_BYTES = 512

const isOverflow = ({ codes }: Failure): boolean => codes.includes('ERR_TUTTI_OVERFLOW')
const isUnread = ({ codes }: Failure): boolean => codes.includes('ERR_TUTTI_UNREAD')
const nameOf = ({ kind, startMs }: ApiCall): string => `its ${kind} of ${startMs.toFixed(1)} ms`

/**
 * A call that is not behind a backlog ends in a fixed time. The run keeps the others' backlog up for longer than that.
 */
function* progress({ operations, latencyMsMax }: BackpressureHistory): Generator<Finding> {
  for (const operation of operations) {
    const { member, startMs, endMs, isBehindBacklog } = operation
    if (!isBehindBacklog && endMs !== undefined && endMs - startMs > latencyMsMax)
      yield {
        process: member,
        what: `waited ${Math.round(endMs - startMs)} ms for ${nameOf(operation)}, without a backlog`,
      }
  }
}

/** Once all readers read, every call ends. */
function* settling({ operations }: BackpressureHistory): Generator<Finding> {
  for (const operation of operations)
    if (operation.endMs === undefined) yield { process: operation.member, what: `still waits for ${nameOf(operation)}` }
}

/** A full send queue refuses only new calls of its own application, and no transaction. */
function* noOverflow({ operations, errors }: BackpressureHistory): Generator<Finding> {
  for (const error of errors) if (isOverflow(error)) yield { process: error.member, what: `reported ${error.text}` }
  for (const operation of operations) {
    const { member, kind, failure, wasQueueFull } = operation
    if (failure !== undefined && isOverflow(failure) && (kind === 'transaction' || !wasQueueFull))
      yield { process: member, what: `had ${nameOf(operation)} refused: ${failure.text}` }
  }
}

/** Every copy applies a member's writes in the order of the calls, and misses no confirmed one. */
function* writeOrder({ writes, receptions }: BackpressureHistory): Generator<Finding> {
  for (const { member, applied, isPermanent } of receptions) {
    const last = new Map<string, number>()
    for (const id of applied) {
      const { writer } = writes[id]
      if (id <= (last.get(writer) ?? -1))
        yield { process: member, what: `applied write ${id} of ${writer} after ${last.get(writer)}` }
      last.set(writer, id)
    }
    const ids = new Set(applied)
    const missing = writes.findIndex(({ isConfirmed }, id) => isConfirmed && !ids.has(id))
    if (isPermanent && missing >= 0)
      yield { process: member, what: `never applied write ${missing} of ${writes[missing].writer}` }
  }
}

/** The next holder of a lock sees the writes that the former one made before its release, awaited or not. */
function* handover({ tenures, writes }: BackpressureHistory): Generator<Finding> {
  const latest = new Map<string, Tenure>()
  for (const tenure of tenures) {
    const former = latest.get(tenure.lock)
    latest.set(tenure.lock, tenure)
    if (former === undefined) continue
    const due = writes.findLastIndex(
      ({ writer, isConfirmed }, id) => id < former.writesBefore && writer === former.holder && isConfirmed,
    )
    if ((tenure.seen[former.holder] ?? -1) < due)
      yield {
        process: tenure.holder,
        what: `got the lock ${tenure.lock} without write ${due} of its former holder ${former.holder}`,
      }
  }
}

/**
 * ERR_TUTTI_UNREAD ends only a wait that needs more than the read-ahead limit. While other readers wait too, any
 * message may be in the way. Otherwise only those on the paths of the call are.
 */
function* readAhead(history: BackpressureHistory): Generator<Finding> {
  const { operations, receptions, readAheadBytes, latencyMsMax } = history
  for (const operation of operations) {
    const { member, failure, paths, endMs = Infinity } = operation
    if (failure === undefined || !isUnread(failure)) continue
    const reception = receptions.find(each => each.member === member)!
    const isSole = endMs > reception.soleSinceMs + latencyMsMax
    const levels = unreadLevels(history, reception, ({ from, to, bytes }) =>
      !isSole || paths.includes(pathOf(from, to)) ? bytes + MESSAGE_OVERHEAD_BYTES : 0,
    )
    const bytes = levels.findLast(({ atMs }) => atMs < endMs)?.bytes ?? 0
    if (bytes < readAheadBytes)
      yield {
        process: member,
        what: `gave up ${nameOf(operation)} with ${bytes} of ${readAheadBytes} bytes in its way`,
      }
  }
}

/** What a member has not read stays within its limits. */
function* memory(history: BackpressureHistory): Generator<Finding> {
  for (const reception of history.receptions) {
    const { member, unreadBytesMax } = reception
    const bytes = unreadLevels(history, reception, message => message.bytes).reduce(
      (peak, level) => Math.max(peak, level.bytes),
      0,
    )
    if (bytes > unreadBytesMax)
      yield { process: member, what: `had ${bytes} bytes unread, and its limits allow ${unreadBytesMax}` }
  }
}

/** The bytes that senders have had accepted and that this member reads later, after each change. */
function unreadLevels(
  { messages }: BackpressureHistory,
  { reads }: Reception,
  bytesOf: (message: BackpressureMessage) => number,
): { atMs: number; bytes: number }[] {
  const changes = reads.flatMap(({ id, atMs, isFromLog }) => {
    const { acceptedMs = atMs } = messages[id]
    if (isFromLog || acceptedMs >= atMs) return []
    const bytes = bytesOf(messages[id])
    return [
      { atMs: acceptedMs, bytes },
      { atMs, bytes: -bytes },
    ]
  })
  changes.sort((a, b) => a.atMs - b.atMs || a.bytes - b.bytes)
  for (let i = 1; i < changes.length; i++) changes[i].bytes += changes[i - 1].bytes
  return changes
}

/** A member reads the accepted messages of each route once and in order, without gaps, and no refused one. */
function* delivery({ messages, receptions }: BackpressureHistory): Generator<Finding> {
  for (const { member, reads, isPermanent } of receptions) {
    const spans = new Map<string, { first: number; last: number }>()
    for (const { id } of reads) {
      const { route, acceptedMs, isInDoubt } = messages[id]
      const span = spans.get(route)
      if (acceptedMs === undefined && !isInDoubt)
        yield { process: member, what: `read message ${id} (${route}), which was not accepted` }
      if (span !== undefined && id <= span.last)
        yield { process: member, what: `read message ${id} (${route}) after ${span.last}` }
      spans.set(route, { first: span?.first ?? id, last: id })
    }
    const ids = new Set(reads.map(({ id }) => id))
    const missing = messages.findIndex(({ route, to = member, acceptedMs }, id) => {
      const span = spans.get(route)
      const isDue = isPermanent || (span !== undefined && span.first < id && id < span.last)
      return isDue && to === member && acceptedMs !== undefined && !ids.has(id)
    })
    if (missing >= 0) yield { process: member, what: `never read message ${missing} (${messages[missing].route})` }
  }
}

function* noErrors({ operations, errors }: BackpressureHistory): Generator<Finding> {
  for (const error of errors) if (!isOverflow(error)) yield { process: error.member, what: `reported ${error.text}` }
  for (const operation of operations) {
    const { member, failure } = operation
    if (failure !== undefined && !isOverflow(failure) && !isUnread(failure))
      yield { process: member, what: `had ${nameOf(operation)} fail: ${failure.text}` }
  }
}

export const BACKPRESSURE_CHECKERS: WorkloadCheckers<BackpressureHistory> = {
  progress,
  settling,
  'no-overflow': noOverflow,
  'write-order': writeOrder,
  handover,
  'read-ahead': readAhead,
  memory,
  delivery,
  'no-errors': noErrors,
}

export const checkBackpressure = (history: BackpressureHistory): Violation[] =>
  judge(BACKPRESSURE_CHECKERS, history).violations
