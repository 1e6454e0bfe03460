import { setTimeout as delay } from 'node:timers/promises'
import type { LinkClock } from '../application.js'

/** The times of one run, on `machineClock`. */
export interface LinkSchedule {
  /** The senders begin. */
  readonly startMs: number
  /** The measurement begins. */
  readonly fromMs: number
  readonly untilMs: number
}

/** CLOCK_MONOTONIC, which all processes of a machine share. */
export const machineClock: LinkClock = {
  now: () => Number(process.hrtime.bigint()) / 1e6,
  // `setTimeout` may be a millisecond early, and a feed would send a message before it is due.
  after: (ms, act) => void sleepUntil(machineClock.now() + ms).then(act),
}

export async function sleepUntil(atMs: number): Promise<void> {
  for (let nowMs = machineClock.now(); nowMs < atMs; nowMs = machineClock.now()) await delay(atMs - nowMs)
}
