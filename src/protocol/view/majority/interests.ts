import { CHANGES_TAG } from '../../../wire/channel-tags.js'
import { LAZY_CHANNELS_MAX } from '../../../wire/limits.js'

/**
 * What the members of a view wait for, as they have told the sequencer. Until a member says otherwise, it reads the
 * messages of every channel as soon as they are committed.
 */
export class Interests {
  /** Ranks of the members that read the history, and so wait until each message is durable. */
  readonly #tailing = new Set<number>()
  /** By rank: the channels of which the member reads nothing before it is durable. */
  readonly #lazy: (Set<number> | undefined)[] = []
  /** By channel: the number of such members. */
  readonly #counts = new Map<number, number>()
  /** Ranks of the members that are not lazy for the changes of replicated states, as all others are. */
  readonly #expectingChanges = new Set<number>()
  readonly #size: number

  constructor(size: number) {
    this.#size = size
  }

  get hasTailers(): boolean {
    return this.#tailing.size > 0
  }

  isTailing(rank: number): boolean {
    return this.#tailing.has(rank)
  }

  setTailing(rank: number, isOn: boolean): void {
    if (isOn) this.#tailing.add(rank)
    else this.#tailing.delete(rank)
  }

  isLazy(rank: number, channel: number): boolean {
    return channel === CHANGES_TAG ? !this.#expectingChanges.has(rank) : this.#lazy[rank]?.has(channel) === true
  }

  /** Whether no member acts on a message of that channel before it is durable. */
  areAllLazy(channel: number): boolean {
    return channel === CHANGES_TAG || this.#counts.get(channel) === this.#size
  }

  setLazy(rank: number, channel: number, isOn: boolean): void {
    if (channel === CHANGES_TAG) return void this.#expectingChanges[isOn ? 'delete' : 'add'](rank)
    this.#lazy[rank] ??= new Set()
    const channels = this.#lazy[rank]
    if (isOn === channels.has(channel) || (isOn && channels.size === LAZY_CHANNELS_MAX)) return
    if (isOn) channels.add(channel)
    else channels.delete(channel)
    const count = (this.#counts.get(channel) ?? 0) + (isOn ? 1 : -1)
    if (count > 0) this.#counts.set(channel, count)
    else this.#counts.delete(channel)
  }
}
