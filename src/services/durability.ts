import type { Message } from '../delivery.js'
import { TuttiError } from '../errors.js'
import { isQuorum } from '../paxos/quorum.js'
import type { MemberContext } from '../runtime/context.js'
import type { Service } from '../runtime/service.js'
import type { ServiceChannel } from '../runtime/service-channel.js'
import type { Pending } from '../runtime/wait-monitor.js'
import type { View, ViewEvent } from '../types.js'
import { isGone } from './chunks.js'
import { MessageFormat, number, text } from './formats.js'
import { pack } from './msgpack/index.js'

export const DURABILITY_CHANNEL = 'tutti:durable'

/** Messages between a sender and the voters. `index`: of the last message that the log must have, or has, on disk. */
type SyncMessage = ['need' | 'has', tag: string, index: number]

const FORMAT = new MessageFormat<SyncMessage>({ need: [text, number], has: [text, number] })

interface Unconfirmed {
  readonly index: number
  readonly resolve: () => void
  readonly reject: (error: TuttiError) => void
}

/**
 * Confirms that messages are durable: a quorum of the current view has them on disk, together with that view. Any quorum with which the group could continue
 * after a crash then has a member whose log has them (group-restart.ts).
 */
export class Durability implements Service {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  #waiting: Unconfirmed[] = []
  /** By rank: the last message that the voter has on disk; -1: it may not have the view there. */
  #stored: number[] = []
  #view: View | null = null
  #isAsking = false
  /** By incarnation: the sender's latest request, if it was for another view than this member's. */
  readonly #early = new Map<string, { readonly view: string; readonly index: number }>()

  constructor(channel: ServiceChannel, context: MemberContext) {
    this.#channel = channel
    this.#context = context
  }

  onView({ view }: ViewEvent): void {
    this.#view = view
    this.#stored = view.members.map(() => -1)
    for (const [from, request] of [...this.#early]) {
      this.#early.delete(from)
      if (view.members.some(({ incarnation }) => incarnation === from)) this.#need(from, request.view, request.index)
    }
    this.#ask()
  }

  onTold({ from, data }: Message<'told'>): void {
    const message = FORMAT.read(data)
    if (message === null) return this.#channel.countMalformed()
    const [kind, view, index] = message
    if (kind === 'need') this.#need(from.incarnation, view, index)
    else if (view === this.#name) this.#has(from.incarnation, index)
  }

  /** Resolves when everything that this member has delivered so far is durable. */
  confirm(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ index: this.#context.deliveredIndex, resolve, reject })
      if (this.#context.viewTag === undefined) return this.abandon()
      this.#context.waits.begin()
      // All sends of one turn are confirmed together.
      if (this.#isAsking) return
      this.#isAsking = true
      queueMicrotask(() => this.#ask())
    })
  }

  /** The durable send that waits now, or null. */
  get pending(): Pending | null {
    const [first] = this.#waiting
    if (first === undefined || this.#view === null) return null
    const late = this.#view.members.filter(({ voter }, rank) => voter && this.#stored[rank] < first.index)
    const members = late.map(({ name }) => name)
    const remedy = `a durable message is not on disk at ${members.join(', ')}: check the disks there`
    return { call: 'send', reason: 'sync', members, remedy, subject: first }
  }

  /** This member has left its view, so nobody answers any longer. */
  abandon(): void {
    const message = 'the message was delivered, but this member has left the group before enough others had it on disk'
    for (const { reject } of this.#waiting.splice(0)) reject(new TuttiError('ERR_TUTTI_FATE_UNKNOWN', message))
  }

  /** Distinguishes the views of all lineages. */
  get #name(): string {
    return `${this.#view?.lineage} ${this.#view?.id}`
  }

  #ask(): void {
    this.#isAsking = false
    const last = this.#waiting.at(-1)
    if (last === undefined || this.#view === null) return
    const { incarnation } = this.#context.self
    const name = this.#name
    for (const member of this.#view.members) {
      if (!member.voter) continue
      if (member.incarnation !== incarnation) this.#tell(member.incarnation, ['need', name, last.index])
      else this.#store(last.index, () => name === this.#name && this.#has(incarnation, last.index))
    }
  }

  /** A request can overtake the decision of its view, and the sender does not repeat it. */
  #need(from: string, view: string, index: number): void {
    if (view === this.#name) this.#store(index, () => this.#tell(from, ['has', view, index]))
    else this.#early.set(from, { view, index })
  }

  #store(index: number, act: () => void): void {
    const { journal } = this.#context
    journal?.whenDelivered(index, () => journal.sync(act))
  }

  #tell(to: string, message: SyncMessage): void {
    // A member that has left needs no answer, and the next view asks again.
    this.#channel.tell(to, pack(message)).catch(error => isGone(error) || this.#context.reporter.alert(error))
  }

  #has(incarnation: string, index: number): void {
    const { members } = this.#view!
    const rank = members.findIndex(member => member.incarnation === incarnation)
    this.#stored[rank] = Math.max(this.#stored[rank], index)
    const voters = [...members.keys()].filter(rank => members[rank].voter)
    const isDurable = ({ index }: Unconfirmed) => isQuorum(voters, rank => this.#stored[rank] >= index)
    const open = this.#waiting.findIndex(waiting => !isDurable(waiting))
    for (const { resolve } of this.#waiting.splice(0, open < 0 ? this.#waiting.length : open)) resolve()
  }
}
