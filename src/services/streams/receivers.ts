import { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { StreamReport } from './messages.js'

/** What the sender of a stream knows about one receiver. */
export interface StreamReceiver {
  readonly member: Member
  /**
   * 'done': the receiver has read everything. 'discarded': it has no listener, or has destroyed its reader without an
   * error. 'failed': it has destroyed its reader with an error. 'left': it left the view while it was reading.
   */
  readonly state: 'reading' | 'done' | 'discarded' | 'failed' | 'left'
  /** How much it has read, as of its last report. */
  readonly bytesRead: number
  /** With 'failed': the message of its error. */
  readonly reason?: string
}

/** The receivers of one stream, as their reports and the views describe them. */
export class Receivers {
  /** By incarnation, in the order of the view. */
  readonly #all = new Map<string, StreamReceiver>()

  constructor(members: readonly Member[]) {
    for (const member of members) this.#all.set(member.incarnation, { member, state: 'reading', bytesRead: 0 })
  }

  get all(): StreamReceiver[] {
    return [...this.#all.values()]
  }

  /** The receivers that are still reading, and have read less than `bytes`. */
  behind(bytes: number): StreamReceiver[] {
    return this.all.filter(({ state, bytesRead }) => state === 'reading' && bytesRead < bytes)
  }

  isAnyBehind(bytes: number): boolean {
    for (const { state, bytesRead } of this.#all.values()) if (state === 'reading' && bytesRead < bytes) return true
    return false
  }

  /** Why the stream fails, once no receiver is reading any more. Null if it finishes. */
  get failure(): TuttiError | null {
    const { all } = this
    const isStored = all.some(({ state }) => state === 'done')
    // A member that left before it read anything may have had no listener.
    const lacking = all.filter(
      ({ state, bytesRead }) => state === 'failed' || (state === 'left' && (bytesRead > 0 || !isStored)),
    )
    if (lacking.length === 0) return null
    const causes = lacking.map(
      ({ member, state, reason }) => `${member.name} has ${state}${reason ? ` (${reason})` : ''}`,
    )
    return new TuttiError('ERR_TUTTI_STREAM', `not every receiver has the stream: ${causes.join(', ')}. Send it again`)
  }

  /** @param sentBytes  nobody can have read more */
  onReport({ incarnation }: Member, report: StreamReport, sentBytes: number): void {
    const receiver = this.#all.get(incarnation)
    if (receiver?.state !== 'reading') return
    const change = (fields: Partial<StreamReceiver>) => void this.#all.set(incarnation, { ...receiver, ...fields })
    if (report[0] === 'read') change({ bytesRead: Math.min(report[2], sentBytes) })
    else if (report[0] === 'done') change({ state: 'done', bytesRead: sentBytes })
    else if (report[0] === 'failed') change({ state: 'failed', reason: report[2] })
    else change({ state: 'discarded' })
  }

  /** @param stayed  incarnations of the members that have come to a new view together with the sender */
  keep(stayed: ReadonlySet<string>): void {
    for (const [incarnation, receiver] of this.#all)
      if (receiver.state === 'reading' && !stayed.has(incarnation))
        this.#all.set(incarnation, { ...receiver, state: 'left' })
  }
}
