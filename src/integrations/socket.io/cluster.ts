import { randomBytes } from 'node:crypto'
import { performance } from 'node:perf_hooks'
import { emitWarning } from 'node:process'
import { setTimeout } from 'node:timers/promises'
import { type Channel, type Group, type Replica, TuttiError } from 'tutti'
import { type Answer, type Command, decodeAnswer, decodeCommand, encodeAnswer, encodeCommand } from './command.js'
import { History } from './history.js'
import { type Answered, Requests } from './requests.js'

/** The adapter of a namespace, as the cluster sees it. */
export interface Namespace {
  readonly name: string
  /** Applies a command to the sockets of this server. */
  deliver(received: Received): void
  /** This server has missed commands that no server has any longer. */
  missed(): void
  /** The others have dropped the sessions of this server. */
  renewed(): void
}

export interface ClusterOptions {
  /** Servers with this name in one group form one cluster. */
  readonly name: string
  /** Without a majority of the group, commands wait, or apply to this server alone. */
  readonly whenBlocked: 'wait' | 'local'
  /** Clients can recover their connections, so no crash may change the order of what they have received. */
  readonly isSafe: boolean
  /** How long servers keep commands and lost sessions. */
  readonly keepMs: number
}

/** A command as bytes. Servers keep it if it has an id. `isRepeated`: they may have received it before. */
type Change = readonly [id: string | null, isRepeated: boolean, command: Uint8Array]

export interface Received {
  readonly command: Command
  /** Incarnation of the sender. */
  readonly from: string
  /** This server has sent the command. */
  readonly isOwn: boolean
  /** The place of the command in the order. */
  readonly token: number
}

/** How long `close` waits for the others. */
const CLOSE_MS = 2_000

const isMissing = (error: unknown) =>
  error instanceof TuttiError && (error.code === 'ERR_TUTTI_EXCLUDED' || error.code === 'ERR_TUTTI_FATE_UNKNOWN')

/** Connects the namespaces of this server with those of the others. All servers apply all commands in one order. */
export class Cluster {
  /** Number of malformed messages that this server has dropped. */
  malformed = 0
  readonly #options: ClusterOptions
  readonly #namespaces = new Map<string, Namespace>()
  readonly #requests = new Requests()
  #group: Group | undefined
  #channel: Channel | undefined
  #replica: Replica<History, Change> | undefined
  /** This server has opened its copy of the history. */
  readonly #opened: Promise<Replica<History, Change>>
  #ready: Promise<void>
  #isReady = false
  /** The last change; undefined if it was dropped. */
  #received: Received | undefined
  /** The history of this server, to compare it with one from the others. */
  #history: History | undefined
  /** Token of the last command that this server has received. */
  #token = 0
  readonly #idPrefix = randomBytes(6).toString('base64')
  #lastNumber = 0
  /** By id: kept commands of this server that have not come back. */
  #unconfirmed = new Map<string, Uint8Array>()
  /** Ids of commands that this server has delivered, and the others may receive later. */
  #orphans = new Set<string>()
  #lastReport: string | undefined

  constructor(group: Promise<Group>, options: ClusterOptions) {
    this.#options = options
    this.#opened = this.#open(group)
    this.#ready = this.#opened.then(replica => this.#announce(replica))
    this.#ready.catch(error => this.#report(error))
  }

  /** Resolves when the others know this server. Rejects if it could not join the group. */
  get ready(): Promise<void> {
    return this.#isAlone ? Promise.resolve() : this.#ready
  }

  /** Undefined until this server has joined the group. */
  get history(): History | undefined {
    return this.#history
  }

  /** Incarnations of the servers. Wait for `ready` before. */
  get servers(): string[] {
    if (this.#isAlone || this.#history === undefined) return [this.#self]
    return [...this.#history.servers].filter(server => this.#isMember(server))
  }

  add(namespace: Namespace): void {
    this.#namespaces.set(namespace.name, namespace)
  }

  /** Removes a namespace. With the last one, this server leaves the cluster. */
  async remove(namespace: Namespace): Promise<void> {
    if (this.#namespaces.get(namespace.name) === namespace) this.#namespaces.delete(namespace.name)
    if (this.#namespaces.size > 0) return
    const leave = async (replica: Replica<History, Change>) => {
      await replica.send([null, false, encodeCommand({ type: 'close', nsp: '' })]).catch(() => {})
      replica.close()
      this.#channel?.close()
    }
    const left = this.#opened.then(leave, () => {})
    await Promise.race([left, setTimeout(CLOSE_MS, undefined, { ref: false })])
  }

  /**
   * Sends a command to all servers, and to this one.
   * @param isKept  a server that misses it receives it later, and so does a client that returns
   * @returns a promise that never rejects. If the cluster is safe, it resolves when this server has applied the command, otherwise when that is on its way
   */
  send(command: Command, isKept: boolean): Promise<void> {
    const bytes = encodeCommand(command)
    if (this.#isAlone) {
      this.#deliver({ command: decodeCommand(bytes)!, from: this.#self, isOwn: true, token: this.#token })
      return Promise.resolve()
    }
    const id = isKept ? `${this.#idPrefix}${++this.#lastNumber}` : null
    if (id !== null) this.#unconfirmed.set(id, bytes)
    return this.#submit([id, false, bytes])
  }

  /** Asks servers, and resolves when all have answered or left. See Requests. */
  async ask(
    servers: 'all' | 'others' | 'self',
    timeoutMs: number,
    commandOf: (request: number) => Command,
    answered: Answered,
  ): Promise<void> {
    // Without this condition, a later command could overtake this one.
    if (!this.#isReady) await this.ready
    const asked = this.servers.filter(server => servers === 'all' || (server === this.#self) === (servers === 'self'))
    await this.#requests.ask(asked, timeoutMs, request => void this.send(commandOf(request), false), answered)
  }

  /** Answers a request. @param to  incarnation of the server that has sent it */
  answer(to: string, answer: Answer): void {
    if (to === this.#self) return this.#requests.answer(to, answer)
    const member = this.#group?.view.members.find(({ incarnation }) => incarnation === to)
    if (member === undefined) return
    // If the other server has left meanwhile, it needs no answer.
    this.#channel?.tell(member, bytesOf(answer)).catch(() => {})
  }

  get #isAlone(): boolean {
    return this.#options.whenBlocked === 'local' && !this.#group?.hasQuorum
  }

  get #self(): string {
    return this.#group?.self.incarnation ?? ''
  }

  #isMember(server: string): boolean {
    return this.#group?.view.members.some(({ incarnation }) => incarnation === server) ?? false
  }

  async #open(joining: Promise<Group>): Promise<Replica<History, Change>> {
    const { name, keepMs } = this.#options
    const group = await joining
    this.#group = group
    const channel = group.channel(`socket.io ${name}`)
    channel.on('told', ({ from, data }) => {
      const answer = decodeAnswer(data)
      if (answer === undefined) this.malformed++
      else this.#requests.answer(from.incarnation, answer)
    })
    channel.on('view', (_, { stayed }) => this.#viewed(stayed.length === 0))
    this.#channel = channel
    const replica = await group.replicate<History, Change>(`socket.io ${name}`, {
      expendable: true,
      initial: () => new History(keepMs),
      apply: (history, change, { from, token }) => {
        this.#received = this.#add(history, change, from.incarnation, Number(token))
        return undefined
      },
      snapshot: history => history.snapshot(performance.now()),
      restore: parts => History.restore(Buffer.concat(parts), keepMs, performance.now()),
    })
    replica.on('change', () => this.#received !== undefined && this.#deliver(this.#received))
    replica.on('replaced', history => this.#replaced(history))
    this.#replica = replica
    this.#history = replica.state
    return replica
  }

  /** The group has another view. @param isNewLife  it has excluded this member before, or two groups have merged */
  #viewed(isNewLife: boolean): void {
    const isMember = (server: string) => this.#isMember(server)
    this.#history?.keep(isMember, performance.now())
    this.#requests.keep(isMember)
    if (!isNewLife || this.#replica === undefined) return
    this.#isReady = false
    this.#requests.fail(new Error('the group has excluded this server: try again'))
    this.#ready = this.#announce(this.#replica)
    this.#ready.catch(error => this.#report(error))
  }

  /** Makes this server known to the others, and sends the commands again that may be lost. */
  async #announce(replica: Replica<History, Change>): Promise<void> {
    try {
      await replica.send([null, false, encodeCommand({ type: 'open', nsp: '' })])
    } catch (error) {
      if (isMissing(error)) return this.#announce(replica)
      throw error
    }
    this.#isReady = true
    for (const [id, bytes] of this.#unconfirmed) void this.#submit([id, true, bytes])
    for (const namespace of this.#namespaces.values()) namespace.renewed()
  }

  async #submit(change: Change): Promise<void> {
    try {
      const replica = this.#replica ?? (await this.#opened)
      await replica.send(change, { safe: this.#options.isSafe })
    } catch (error) {
      if (isMissing(error)) return
      if (change[0] !== null) this.#unconfirmed.delete(change[0])
      this.#report(error)
    }
  }

  /** Adds a change to the history. Returns its command; undefined if it is malformed, or was received before. */
  #add(history: History, change: unknown, from: string, token: number): Received | undefined {
    const [id, isRepeated, bytes]: unknown[] = Array.isArray(change) ? change : []
    const isKept = typeof id === 'string'
    if (isKept) this.#unconfirmed.delete(id)
    const command = decodeCommand(bytes)
    if (command === undefined) {
      this.malformed++
      return undefined
    }
    const atMs = performance.now()
    this.#token = token
    if (!isKept) {
      history.change(command, from, atMs)
      if (command.type === 'close') this.#requests.keep(server => server !== from)
      return { command, from, isOwn: from === this.#self, token }
    }
    if (isRepeated && history.has(id)) return undefined
    history.add({ id, from, token, command, bytes: (bytes as Uint8Array).length, atMs })
    // The clients of this server have it already.
    if (this.#orphans.delete(id)) return undefined
    return { command, from, isOwn: this.#isOwn(id), token }
  }

  /** Whether this server has sent the command with that id, perhaps under another incarnation. */
  #isOwn(id: string): boolean {
    return id.startsWith(this.#idPrefix)
  }

  /** The group has continued without this server, or two groups have merged. This server has the history of the others now. */
  #replaced(history: History): void {
    const difference = history.difference(this.#history!)
    this.#history = history
    if (difference === undefined) {
      for (const namespace of this.#namespaces.values()) namespace.missed()
      return
    }
    const { missed, orphans } = difference
    for (const entry of missed) {
      this.#unconfirmed.delete(entry.id)
      this.#deliver({ ...entry, isOwn: this.#isOwn(entry.id) })
    }
    const own = orphans.filter(({ id }) => this.#isOwn(id))
    this.#unconfirmed = new Map([
      ...own.map(({ id, command }) => [id, encodeCommand(command)] as const),
      ...this.#unconfirmed,
    ])
    this.#orphans = new Set(orphans.map(({ id }) => id))
  }

  #deliver(received: Received): void {
    const { command, from } = received
    const namespace = this.#namespaces.get(command.nsp)
    try {
      if (namespace !== undefined) namespace.deliver(received)
      else if ('request' in command && command.request !== undefined)
        this.answer(from, { request: command.request, isLast: true })
    } catch (error) {
      // A listener of the application threw. The next commands must reach this server anyway.
      queueMicrotask(() => {
        throw error
      })
    }
  }

  /** Reports an error once, because it may concern each command that follows. */
  #report(error: unknown): void {
    const code = error instanceof TuttiError ? error.code : String(error)
    // The application has left the group.
    if (error instanceof TuttiError && code === 'ERR_TUTTI_LEFT' && error.cause === undefined) return
    if (code === this.#lastReport) return
    this.#lastReport = code
    if (error instanceof TuttiError && this.#group?.listenerCount('error')) this.#group.emit('error', error)
    else emitWarning(error as Error)
  }
}

function bytesOf(answer: Answer): Uint8Array {
  try {
    return encodeAnswer(answer)
  } catch (error) {
    return encodeAnswer({ request: answer.request, isLast: true, error: `a server could not answer: ${error}` })
  }
}
