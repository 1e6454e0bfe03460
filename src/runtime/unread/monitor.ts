import { FROM_ADVICE, feedsStream, type Reader } from '../../base/reader.js'
import type { UnreadStats } from '../../base/types.js'
import type { Driver } from '../driver.js'

/** A reader that catches up sooner is not listed, because each burst leaves messages unread for a moment. */
const LISTED_AFTER_MS = 1_000
const POLL_MS = 1_000
/** Polls are counted instead of the time, so that a pause of the whole process does not make its readers look hung. */
const HUNG_POLLS = 10

/** What the monitor needs of its member. */
interface MonitorContext {
  readonly clock: { now(): number }
  readonly hasHistory: boolean
  readonly driver: Pick<Driver, 'schedule'>
  readonly reporter: { warn(code: string, text: string): void }
}

interface Backlog {
  sinceMs: number
  /** That of the reader at the last poll, and the number of polls since it changed. */
  progress: number | undefined
  idlePolls: number
}

/** Knows since when each reader has had unread messages, and warns of one that takes none of them. */
export class UnreadMonitor {
  readonly #context: MonitorContext
  /** A reader that has caught up keeps its entry until the next poll. */
  readonly #backlogs = new Map<Reader, Backlog>()
  readonly #reported = new WeakSet<Reader>()

  constructor(context: MonitorContext) {
    this.#context = context
  }

  /** The reader had no unread message, and has one now. */
  onBehind(reader: Reader): void {
    const sinceMs = this.#context.clock.now()
    const backlog = this.#backlogs.get(reader)
    if (backlog !== undefined) backlog.sinceMs = sinceMs
    else {
      this.#backlogs.set(reader, { sinceMs, progress: undefined, idlePolls: 0 })
      this.#context.driver.schedule(POLL_MS, this.#poll)
    }
  }

  get stats(): UnreadStats[] {
    const nowMs = this.#context.clock.now()
    const stats: UnreadStats[] = []
    for (const [reader, { sinceMs }] of this.#backlogs) {
      const messages = nowMs - sinceMs < LISTED_AFTER_MS ? 0 : reader.backlog
      if (messages === 0) continue
      stats.push({ kind: reader.kind, subject: reader.subject, messages, behindMs: Math.round(nowMs - sinceMs) })
    }
    return stats.sort((a, b) => b.behindMs - a.behindMs)
  }

  readonly #poll = (): void => {
    // Many readers of one subject may await the same thing, and share a warning.
    const hung = new Map<string, Reader>()
    for (const [reader, backlog] of this.#backlogs) {
      const { progress, isBusy } = reader
      backlog.idlePolls = isBusy && progress === backlog.progress ? backlog.idlePolls + 1 : 0
      backlog.progress = progress
      if (reader.backlog === 0) this.#backlogs.delete(reader)
      else if (backlog.idlePolls >= HUNG_POLLS && !feedsStream(reader) && !this.#reported.has(reader)) {
        this.#reported.add(reader)
        hung.set(reader.subject, reader)
      }
    }
    if (this.#backlogs.size > 0) this.#context.driver.schedule(POLL_MS, this.#poll)
    for (const reader of hung.values()) this.#warn(reader)
  }

  #warn({ kind, subject, backlog, isCallback }: Reader): void {
    const reader = `the ${isCallback ? 'callback of' : 'loop over'} ${subject}`
    const unread = backlog === 1 ? '1 is' : `${backlog} are`
    const advice = kind === 'subscription' && this.#context.hasHistory ? `. ${FROM_ADVICE}` : ''
    this.#context.reporter.warn(
      'TUTTI_SLOW_READER',
      `${reader} has taken no message for ${(HUNG_POLLS * POLL_MS) / 1_000} s, and ${unread} unread. ` +
        `Find out what it awaits, and give that a timeout. If nothing reads there any more, close it${advice}`,
    )
  }
}
