import type { Cause, KeepLimits } from '../../base/archive.js'
import { absentSeats, type Seat } from '../../wire/seats.js'
import type { AgreedView, Peer } from '../../wire/view-codec.js'
import type { Reach } from './messages.js'

/** The default limit follows the free space, so it differs a little between equal volumes. */
const SIZE_TOLERANCE = 1.25

/** Whether a log with these limits keeps messages that another one has given up for that cause. */
export function keepsMore(limits: KeepLimits, other: KeepLimits, cause: Cause): boolean {
  if (cause === 'age') return limits.keepMs > other.keepMs && limits.bytesMax > 0
  return cause === 'size' ? limits.bytesMax > SIZE_TOLERANCE * other.bytesMax : cause === 'full'
}

/** What the other servers have announced about their histories. */
export class OtherServers {
  /** By incarnation. An announcement can overtake the first view of its sender. */
  readonly #reaches = new Map<string, Reach>()
  /** By the id of an absent seat: its last announcement, and the index of the last message that it may have. */
  readonly #departed = new Map<string, { readonly reach: Reach; readonly last: number }>()
  #view: AgreedView | undefined
  #present: readonly Peer[] = []

  get present(): readonly Peer[] {
    return this.#present
  }

  get absent(): Seat[] {
    return absentSeats(this.#view?.seats ?? [], this.#view?.members ?? [])
  }

  reachOf({ incarnation }: Peer): Reach | undefined {
    return this.#reaches.get(incarnation)
  }

  onAnnounced(incarnation: string, reach: Reach): void {
    this.#reaches.set(incarnation, reach)
  }

  /** Returns whether the servers or their seats have changed. @param index  of the last message before the view */
  onView(view: AgreedView, index: number, self: string): boolean {
    const before = this.#key
    const present = view.members.filter(({ hasLog, incarnation }) => hasLog && incarnation !== self)
    for (const { incarnation, seat } of this.#present) {
      const reach = this.#reaches.get(incarnation)
      if (reach === undefined || present.some(server => server.incarnation === incarnation)) continue
      this.#reaches.delete(incarnation)
      if (seat !== undefined) this.#departed.set(seat, { reach, last: index })
    }
    this.#view = view
    this.#present = present
    const absent = new Set(this.absent.map(({ id }) => id))
    for (const id of this.#departed.keys()) if (!absent.has(id)) this.#departed.delete(id)
    return this.#key !== before
  }

  /** The names of the absent servers that may have the messages right before this member's history. */
  awaitedBy(own: Reach): string[] {
    const mayHave = ({ id }: Seat): boolean => {
      if (own.cause === undefined) return own.state === 'waiting'
      const { reach, last = 0 } = this.#departed.get(id) ?? {}
      return reach !== undefined && reach.index < own.index && last >= own.index && keepsMore(reach, own, own.cause)
    }
    return this.absent.filter(mayHave).map(({ name }) => name)
  }

  get #key(): string {
    return `${this.#present.map(({ incarnation }) => incarnation)} ${this.absent.map(({ id }) => id)}`
  }
}
