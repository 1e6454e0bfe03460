import { isMainThread } from 'node:worker_threads'
import type { MemberFailure } from '../../base/errors.js'

const REMEDY = ". To keep it running, listen for 'left', or pass exitOnFailure: false"

/**
 * Ends the process with code 1 if the member fails, because its copies of the group's data would stay as they are for
 * ever. In a worker thread, it ends that thread.
 * @param failed  resolves after the events 'error' and 'left' of a member that has failed
 * @param option  the option `exitOnFailure`
 */
export async function exitOnFailure(group: string, failed: Promise<MemberFailure>, option?: boolean): Promise<void> {
  const { error, isHandled } = await failed
  if (!(option ?? !isHandled)) return
  const reason = `${error.message} (${error.code})`
  const ending = `The ${isMainThread ? 'process' : 'worker thread'} exits${option ? '' : REMEDY}`
  const line = `tutti: this member of the group ${group} has failed: ${reason}. ${ending}`
  // Node.js prints warnings in a later tick.
  setImmediate(() => {
    // A listener may have ignored the error, and a logger may not have written it yet.
    process.stderr.write(`${line.replace(/\p{Cc}/gu, ' ')}\n`)
    process.exit(1)
  })
}
