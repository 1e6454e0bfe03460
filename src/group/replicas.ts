import type { Message } from '../delivery.js'
import type { Engine } from '../engine/engine.js'
import { TuttiError } from '../errors.js'
import { channelMessages } from '../log/channel-messages.js'
import { lastState, savedReplica } from '../log/checkpoint-state.js'
import { bytes, MessageFormat, number, orNull, text } from '../services/formats.js'
import { pack } from '../services/msgpack.js'
import type { ReplicaOptions } from '../services/replica-options.js'
import type { CollectedStates } from '../services/snapshot-source.js'
import type { Member, View, ViewChange } from '../types.js'
import { channelTag } from '../wire/channel-tags.js'
import type { Channel } from './channel.js'
import type { Journal } from './journal.js'
import { checkName } from './options.js'
import { Replica } from './replica.js'
import type { LoggedChange, ReplicaLink, ReplicaLog } from './replica-link.js'
import type { Waiting } from './waiting.js'

/** In total order, to all members. A change has its bytes as the third field, a search its number. */
type ToAll = ['search', name: string, search: number] | ['change', name: string, change: Uint8Array]

/** To one member. */
type ToOne =
  | ['answer', name: string, search: number, place: number | null]
  | ['fetch', name: string, search: number]
  | ['closed', name: string, search: number]
  | ['failed', name: string, search: number, why: string]
  | ['part', name: string, search: number, part: Uint8Array | null, index: number]

const TO_ALL = new MessageFormat<ToAll>({ search: [text, number], change: [text, bytes] })
const TO_ONE = new MessageFormat<ToOne>({
  answer: [text, number, orNull(number)],
  fetch: [text, number],
  closed: [text, number],
  failed: [text, number, text],
  part: [text, number, orNull(bytes), number],
})

/** Longest part of a state in one message. */
const PART_BYTES = 65_536

export interface ReplicasHost {
  readonly journal: Journal | undefined
  engine(): Engine
  /** A call may have to wait. */
  waits(): void
  /** Reports an error of the application. */
  failed(error: unknown): void
}

/** The replicated states of one member. Each member has this object, so that it can answer searches for states that it has not opened. */
export class Replicas {
  readonly #channel: Channel
  readonly #open = new Map<string, Replica<unknown, unknown>>()
  #members: readonly Member[] = []
  readonly #host: ReplicasHost
  /** By name: index of the last change of each replicated state in the records up to number `#examined`. */
  readonly #lastChanges = new Map<string, number>()
  #examined = 0

  /** @param channel  of these states alone */
  constructor(channel: Channel, host: ReplicasHost) {
    this.#channel = channel
    this.#host = host
    channel.on('view', (view, change) => this.#installed(view, change))
    channel.on('message', message => this.#toAll(message))
    channel.on('told', message => this.#toOne(message))
  }

  /** Resolves when this member has the state. @throws TuttiError if the name is invalid, or in use at this member */
  async open<State, Change>(name: string, options: ReplicaOptions<State, Change>): Promise<Replica<State, Change>> {
    checkName('the name of the replicated state', name)
    if (this.#open.has(name)) throw new TuttiError('ERR_TUTTI_OPTION', `this member replicates ${name} already`)
    const replica = new Replica(name, options, this.#linkOf(name))
    this.#open.set(name, replica as never)
    replica.search()
    try {
      await replica.ready
    } catch (error) {
      if (this.#open.get(name) === replica) this.#open.delete(name)
      throw error
    }
    return replica
  }

  /** The state that waits for a member with a log, or null. */
  get pending(): Waiting | null {
    const replica = [...this.#open.values()].find(({ awaitsLog }) => awaitsLog)
    if (replica === undefined) return null
    const remedy = `no member with a log has opened the replicated state ${replica.name}: open it there, or pass the option \`log\` here`
    return { call: 'join', reason: 'state', members: [], remedy }
  }

  async collect(): Promise<CollectedStates> {
    const journal = this.#host.journal!
    const { port, standing, last } = journal
    await journal.whenWritten(last)
    for await (const { name, origin } of this.#changes(journal, { from: this.#examined + 1, upTo: last }))
      this.#lastChanges.set(name, origin.index)
    this.#examined = last
    // A state that has just come from another member can be ahead of this log.
    const snapshots = [...this.#open.values()]
      .flatMap(replica => replica.snapshot ?? [])
      .filter(({ index }) => index <= standing.index)
    for (const { name } of (await lastState(port, standing))?.states.replicas ?? []) {
      if (!snapshots.some(replica => replica.name === name))
        snapshots.push(savedReplica(await lastState(port, standing), name)!)
    }
    const saved = new Map(snapshots.map(({ name, index }) => [name, index]))
    const pinning = [...this.#lastChanges]
      .filter(([name, index]) => index > (saved.get(name) ?? 0))
      .map(([name]) => name)
    return { snapshots, pinning }
  }

  /** This life of the member has ended. */
  abandon(): void {
    for (const replica of this.#open.values()) replica.abandon()
  }

  /** This member has left. */
  end(error: TuttiError): void {
    for (const replica of this.#open.values()) replica.fail(error)
  }

  #linkOf(name: string): ReplicaLink {
    const { journal, engine, waits, failed } = this.#host
    const send = (message: ToAll, safe: boolean) =>
      this.#channel.send(pack(message), { order: 'total', safe, durable: safe && engine().isLogged })
    return {
      search: search =>
        void send(['search', name, search], false).catch(error => isLost(error) || this.#open.get(name)?.fail(error)),
      fetch: (from, search) => void this.#tell(from, ['fetch', name, search]),
      refuse: (to, search) => void this.#tell(to, ['closed', name, search]),
      give: (to, search, snapshot, index) => void this.#give(to, name, search, snapshot, index),
      change: (change, safe) => send(['change', name, change], safe),
      log: async upTo => (journal === undefined ? null : this.#logOf(name, upTo, journal)),
      cuts: () => journal?.standing.cuts.length ?? 0,
      lacksLog: member => engine().isLogged && (member === undefined ? journal === undefined : !this.#hasLog(member)),
      closed: () => void this.#open.delete(name),
      waits,
      failed,
    }
  }

  #hasLog({ incarnation }: Member): boolean {
    const engine = this.#host.engine()
    return engine.standing.hasView && engine.view.members.some(peer => peer.hasLog && peer.incarnation === incarnation)
  }

  async #logOf(name: string, upTo: number, journal: Journal): Promise<ReplicaLog> {
    await new Promise<void>(resolve => journal.whenDelivered(upTo, resolve))
    await journal.whenWritten(journal.last)
    const saved = savedReplica(await lastState(journal.port, journal.standing), name)
    return { saved, changes: this.#logged(name, upTo, journal) }
  }

  /** The changes of a state in this member's log, up to that index. */
  async *#logged(name: string, upTo: number, journal: Journal): AsyncGenerator<LoggedChange> {
    for await (const change of this.#changes(journal)) {
      if (change.origin.index > upTo) return
      if (change.name === name) yield change
    }
  }

  /** All changes in the log, or in some of its records. */
  async *#changes(
    { port, standing }: Journal,
    range?: { readonly from: number; readonly upTo: number },
  ): AsyncGenerator<LoggedChange & { readonly name: string }> {
    for await (const message of channelMessages(port, standing, channelTag(this.#channel.name), range)) {
      const content = TO_ALL.read(message.data)
      if (content?.[0] === 'change')
        yield { name: content[1], bytes: content[2], origin: { ...message, version: message.index } }
    }
  }

  async #give(
    to: Member,
    name: string,
    search: number,
    snapshot: () => Iterable<Uint8Array>,
    index: number,
  ): Promise<void> {
    try {
      for (const part of snapshot()) {
        for (let at = 0; at < part.length; at += PART_BYTES) {
          const isSent = await this.#tell(to, ['part', name, search, part.subarray(at, at + PART_BYTES), index])
          if (!isSent) return
        }
      }
      await this.#tell(to, ['part', name, search, null, index])
    } catch (error) {
      this.#host.failed(error)
      await this.#tell(to, ['failed', name, search, error instanceof Error ? error.message : String(error)])
    }
  }

  /** Returns whether the message was sent. Otherwise the receiver has left, or this member has, and a view follows. */
  #tell(to: Member, message: ToOne): Promise<boolean> {
    return this.#channel.tell(to, pack(message)).then(
      () => true,
      () => false,
    )
  }

  #installed({ members }: View, { left, stayed }: ViewChange): void {
    this.#members = members
    // Without a common history, the state of this member may not be that of the others.
    for (const replica of this.#open.values()) {
      if (stayed.length === 0) replica.search()
      else replica.left(left)
    }
  }

  #toAll(message: Message<'message'>): void {
    const { from } = message
    const request = TO_ALL.read(message.data)
    if (request === null) return this.#channel.drop()
    const [kind, name, content] = request
    const replica = this.#open.get(name)
    const [index, token] = [message.index!, message.token!]
    if (kind === 'change') replica?.changed({ bytes: content, origin: { from, index, token, version: index } })
    else if (from.incarnation !== this.#channel.self.incarnation) {
      void this.#tell(from, ['answer', name, content, replica?.place ?? null])
      replica?.overtake(from)
    } else
      replica?.searched(
        content,
        index,
        this.#members.filter(member => member.incarnation !== from.incarnation),
      )
  }

  #toOne({ from, data }: Message<'told'>): void {
    const message = TO_ONE.read(data)
    if (message === null) return this.#channel.drop()
    const replica = this.#open.get(message[1])
    if (message[0] === 'answer') replica?.answered(from, message[2], message[3])
    else if (message[0] === 'closed') replica?.refused(from, message[2])
    else if (message[0] === 'failed') replica?.denied(from, message[2], message[3])
    else if (message[0] === 'fetch') {
      if (replica === undefined) void this.#tell(from, ['closed', message[1], message[2]])
      else replica.fetched(from, message[2])
    } else replica?.received(from, message[2], message[3], message[4])
  }
}

/** The life of the member has ended with this message. The next one searches again. */
const isLost = ({ code }: TuttiError): boolean => code === 'ERR_TUTTI_EXCLUDED' || code === 'ERR_TUTTI_FATE_UNKNOWN'
