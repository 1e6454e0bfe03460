import { TuttiError } from '../errors.js'
import type { Channel } from '../group/channel.js'
import { isQuorum } from '../paxos/quorum.js'
import type { Journal } from '../runtime/journal.js'
import type { Pending } from '../runtime/wait-monitor.js'
import type { View } from '../types.js'
import { MessageFormat, number, text } from './formats.js'
import { pack } from './msgpack/index.js'

/** Messages between a sender and the voters. `index`: of the last message that the log must have, or has, on disk. */
type Message = ['need' | 'has', tag: string, index: number]

const FORMAT = new MessageFormat<Message>({ need: [text, number], has: [text, number] })

export interface ConfirmationsHost {
  /** Undefined: this member keeps no log, and so has no vote. */
  readonly journal: Journal | undefined
  /** Index of the last message that this member has delivered. Its log may be behind. */
  index(): number
  isInView(): boolean
  /** A call may have to wait. */
  waits(): void
}

interface Unconfirmed {
  readonly index: number
  readonly resolve: () => void
  readonly reject: (error: TuttiError) => void
}

/**
 * Confirms that messages are durable: a quorum of the current view has them on disk, together with that view. Any quorum with which the group could continue
 * after a crash then has a member whose log has them (revival.ts).
 */
export class Durability {
  readonly #channel: Channel
  readonly #host: ConfirmationsHost
  #waiting: Unconfirmed[] = []
  /** By rank: the last message that the voter has on disk; -1: it may not have the view there. */
  #stored: number[] = []
  #view: View | null = null
  #isAsking = false

  constructor(channel: Channel, host: ConfirmationsHost) {
    this.#channel = channel
    this.#host = host
    channel.on('view', view => this.#installed(view))
    channel.on('told', ({ from, data }) => {
      const message = FORMAT.read(data)
      if (message === null) return channel.drop()
      const [kind, view, index] = message
      if (view !== this.#name) return
      if (kind === 'need') this.#store(index, () => this.#tell(from.incarnation, ['has', view, index]))
      else this.#has(from.incarnation, index)
    })
  }

  /** Resolves when everything that this member has delivered so far is durable. */
  confirm(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ index: this.#host.index(), resolve, reject })
      if (!this.#host.isInView()) return this.abandon()
      this.#host.waits()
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

  #installed(view: View): void {
    this.#view = view
    this.#stored = view.members.map(() => -1)
    this.#ask()
  }

  #ask(): void {
    this.#isAsking = false
    const last = this.#waiting.at(-1)
    if (last === undefined || this.#view === null) return
    const { incarnation } = this.#channel.self
    const name = this.#name
    for (const member of this.#view.members) {
      if (!member.voter) continue
      if (member.incarnation !== incarnation) this.#tell(member.incarnation, ['need', name, last.index])
      else this.#store(last.index, () => name === this.#name && this.#has(incarnation, last.index))
    }
  }

  #store(index: number, act: () => void): void {
    const { journal } = this.#host
    journal?.whenDelivered(index, () => journal.sync(act))
  }

  #tell(to: string, message: Message): void {
    const member = this.#view?.members.find(({ incarnation }) => incarnation === to)
    // A member that has left needs no answer, and the next view asks again.
    if (member !== undefined) this.#channel.tell(member, pack(message)).catch(() => {})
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
