import type { OutageHistory, OutageRecord } from '../history.js'
import { at, type OutageFinding } from './checker.js'

/** No member emits `error`, and calls reject only for documented reasons. */
export function* noErrors(history: OutageHistory): Generator<OutageFinding> {
  for (const error of history.all('error'))
    if (!isOfDisk(history, error))
      yield {
        process: error.process,
        atMs: error.atMs,
        what: `had the error ${error.code} ${at(error)}: ${error.message}`,
      }
  for (const reject of history.all('reject')) {
    const { process, call, code, message } = reject
    if (!isOfDisk(history, reject) && !isExplained(history, reject))
      yield {
        process,
        atMs: reject.atMs,
        what: `had ${history.nameOf(call)} rejected with ${code} ${at(reject)}: ${message}`,
      }
  }
}

/** Whether the disk of the process has been bad, and the error is about that. */
function isOfDisk(history: OutageHistory, { process, code, message }: OutageRecord<'error' | 'reject'>): boolean {
  const isAboutLog = code === 'ERR_TUTTI_LOG' || message.includes('ENOSPC: simulated')
  return isAboutLog && history.all('disk').some(({ disk }) => disk === history.startOf(process).disk)
}

function isExplained(history: OutageHistory, { process, call, code, atMs }: OutageRecord<'reject'>): boolean {
  const { op } = history.calls.get(call)!
  const isLeaving = history.all('call', process).some(each => each.op === 'leave' && each.atMs <= atMs)
  if (code === 'ERR_TUTTI_LEFT' || code === 'ERR_TUTTI_LEAVE_TIMEOUT') return isLeaving
  return (op === 'write' || op === 'send') && (code === 'ERR_TUTTI_EXCLUDED' || code === 'ERR_TUTTI_FATE_UNKNOWN')
}
