import type { Member, ViewEvent } from '../../base/types.js'
import { type ChannelId, isSameChannel } from '../../wire/channel-id.js'

/** Which members answer on which channels, as of the last delivered message. */
export class CallRoster {
  #members: readonly Member[] = []
  /** By incarnation. Members that were in the group before this one have no entry until they send their list. */
  readonly #channels = new Map<string, readonly ChannelId[]>()

  install({ view, change }: ViewEvent, self: string): void {
    this.#members = view.members
    if (change.stayed.length === 0) {
      this.#channels.clear()
      this.set(self, [])
      return
    }
    for (const { incarnation } of change.left) this.#channels.delete(incarnation)
    for (const { incarnation } of change.joined) this.set(incarnation, [])
  }

  set(incarnation: string, channels: readonly ChannelId[]): void {
    this.#channels.set(incarnation, channels)
  }

  /** A call must wait for these members, or it could mistake a few replicas for all of them. */
  get unknown(): Member[] {
    return this.#members.filter(({ incarnation }) => !this.#channels.has(incarnation))
  }

  answers(incarnation: string, id: ChannelId): boolean {
    return this.#channels.get(incarnation)?.some(each => isSameChannel(each, id)) ?? false
  }

  electorate(id: ChannelId): Member[] {
    return this.#members.filter(({ incarnation }) => this.answers(incarnation, id))
  }
}
