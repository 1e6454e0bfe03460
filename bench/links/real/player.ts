import { once } from 'node:events'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { Forked } from '../../harness/forked.js'
import type { MemberReading } from '../application.js'
import { type LinkSchedule, sleepUntil } from './schedule.js'

/** The longest stalls of a process's event loop. */
export interface Stalls {
  readonly stallMs: number
  readonly warmUpStallMs: number
}

export type PlayerReading = MemberReading & Stalls

/** A process on one host, as the benchmark sees it. It ends when its host is removed. */
export interface LinkPlayer {
  /** Resolves when it has joined, or listens. */
  readonly ready: Promise<unknown>
  play(schedule: LinkSchedule): Promise<PlayerReading>
  /** Begins to play, but is not expected to report. */
  start(schedule: LinkSchedule): void
  signal(signal: NodeJS.Signals): void
}

const RESOLUTION_MS = 5

/** Starts a file, by default of this folder, that calls `perform`. */
export function forkPlayer(file: string | URL, settings: object, launcher: readonly string[]): LinkPlayer {
  const child = new Forked<PlayerReading>(file instanceof URL ? file : `../links/real/${file}`, settings, launcher)
  return {
    ready: child.next(),
    play: schedule => child.ask(schedule, schedule.untilMs - schedule.startMs),
    start: schedule => child.tell(schedule),
    signal: signal => child.signal(signal),
  }
}

/** A player that is started only when `others` are ready. */
export function playerAfter(others: readonly LinkPlayer[], fork: () => LinkPlayer): LinkPlayer {
  let player: LinkPlayer
  return {
    ready: Promise.all(others.map(({ ready }) => ready)).then(() => {
      player = fork()
      return player.ready
    }),
    play: schedule => player.play(schedule),
    start: schedule => player.start(schedule),
    signal: signal => player.signal(signal),
  }
}

/**
 * The process's side of a `Player`. The process keeps running after it has reported, because the others may still need
 * it.
 * @param begin  prepares the run, and returns a function that reads its result
 */
export async function perform(begin: (schedule: LinkSchedule) => () => MemberReading): Promise<void> {
  process.send!('ready')
  const [schedule] = (await once(process, 'message')) as [LinkSchedule]
  const read = begin(schedule)
  const delays = monitorEventLoopDelay({ resolution: RESOLUTION_MS })
  const longestStallMs = async (untilMs: number): Promise<number> => {
    delays.reset()
    await sleepUntil(untilMs)
    return Math.max(0, delays.max / 1e6 - RESOLUTION_MS)
  }
  delays.enable()
  const warmUpStallMs = await longestStallMs(schedule.fromMs)
  const stallMs = await longestStallMs(schedule.untilMs)
  process.send!({ ...read(), stallMs, warmUpStallMs } satisfies PlayerReading)
}
