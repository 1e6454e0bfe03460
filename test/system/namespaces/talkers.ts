import { expect, onTestFinished } from 'vitest'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { start } from './process.js'

export type Started = ReturnType<typeof start>

export function twoHosts(): { lan: Lan; first: Namespace; second: Namespace } {
  const lan = Lan.of(2)
  onTestFinished(() => lan.remove())
  return { lan, first: lan.hosts[0], second: lan.hosts[1] }
}

/** Starts talker.mjs. @param flags  for Node.js */
export const talker = (host: Namespace, options: object = {}, ...flags: string[]): Started =>
  start(host, [process.execPath, ...flags, `${import.meta.dirname}/talker.mjs`, JSON.stringify(options)])

export async function shows(process: Started, text: string | RegExp, from = 0): Promise<Started> {
  await expect.poll(() => process.output().slice(from)).toMatch(text)
  return process
}

/** Resolves when the member has shown the text anew, after it has printed its count and forgotten whom it has heard. */
export function showsAgain(process: Started, text: string | RegExp): Promise<Started> {
  const from = process.output().length
  process.child.kill('SIGUSR2')
  return shows(process, text, from)
}
