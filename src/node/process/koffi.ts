import { isMainThread } from 'node:worker_threads'
import { RUNTIME } from './runtime.js'

export type Koffi = typeof import('koffi').default

/** Rejects if koffi is not installed, has no binary for this machine, is of no use, or would endanger the process. */
export async function loadKoffi(): Promise<Koffi> {
  // koffi aborts the process if its thread is terminated while it loads, or during one of its callbacks.
  if (!isMainThread) throw new Error('koffi is not safe in a worker thread')
  if (RUNTIME === 'deno') throw new Error("Deno's dgram cannot take over a socket that koffi has opened")
  return (await import('koffi')).default
}
