import { performance } from 'node:perf_hooks'
import { type Channel, type Group, type Replica, type ReplicaOptions, TuttiError } from 'tutti'
import { isLost } from '../../base/errors.js'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { watchOutages } from '../../recipes/outages.js'
import { warnOfFailure } from '../../recipes/reporter.js'
import { listenTo } from '../../recipes/shared-listeners.js'
import { SOCKET_IO_PREFIX } from '../../services/machines/adapters.js'
import {
  type ClusterCommand,
  decodeAnswer,
  decodeCommand,
  encodeAnswer,
  encodeCommand,
  type ServerAnswer,
} from '../../services/machines/socket.io/command.js'
import { HistoryEntry } from '../../services/machines/socket.io/entry.js'
import type { CommandHistory } from '../../services/machines/socket.io/history.js'
import { historyMachine } from '../../services/machines/socket.io/machine.js'
import { watchForStall } from '../stall.js'
import { CommandQueue, type EncodedCommand } from './command-queue.js'
import { FifoRoute } from './fifo-route.js'
import { type Answered, ServerRequests } from './requests.js'

/** The adapter of a namespace, as the cluster sees it. */
export interface NamespaceAdapter {
  readonly name: string
  /** Applies a command to the sockets of this server. */
  deliver(received: Received): void
  /** Called when this server has missed commands that no server keeps any longer. */
  onMissed(): void
  /** Called when the other servers have dropped the sessions of this one. */
  onRenewed(): void
  /** Called when this server stops waiting for the group to order its commands. */
  onIsolated(): void
}

export interface ServerClusterOptions {
  /** Servers with this name in one group form one cluster. */
  readonly name: string
  readonly order: 'total' | 'fifo'
  /** Whether commands wait or apply to this server alone while the group has no quorum. */
  readonly whenBlocked: 'wait' | 'local'
  /** True if clients can recover their connections. No crash may then change the order of what they have received. */
  readonly isSafe: boolean
  /** How long servers keep commands and lost sessions. */
  readonly keepMs: number
  /** How often this server confirms that its clients are still connected. Undefined if they cannot recover. */
  readonly heartbeatMs: number | undefined
}

export interface Received {
  readonly command: ClusterCommand
  /** Incarnation of the sender. */
  readonly from: string
  /** Whether this server sent the command. */
  readonly isOwn: boolean
}

/** How long closing waits while none of this server's commands gets through. */
const CLOSE_MS = 2_000
/** The minimum time between two reports of the same error. */
const REPORT_MS = 60_000

/**
 * Connects the namespaces of this server with those of the others. All servers apply all commands in one order, unless
 * they take the FifoRoute.
 */
export class ServerCluster {
  /** Number of malformed messages that this server has dropped. */
  malformed = 0
  readonly #options: ServerClusterOptions
  readonly #namespaces = new Map<string, NamespaceAdapter>()
  readonly #requests = new ServerRequests()
  readonly #fifo: FifoRoute | undefined
  #group: Group | undefined
  #channel: Channel | undefined
  #replica: Replica<CommandHistory, EncodedCommand> | undefined
  /** Resolves when this server has opened its copy of the history. */
  readonly #opened: Promise<Replica<CommandHistory, EncodedCommand>>
  #ready: Promise<void>
  #isReady = false
  #unwatchOutages: (() => void) | undefined
  #unwatchLeaving: (() => void) | undefined
  #hasLeft = false
  readonly #closed = Promise.withResolvers<{ readonly left: Promise<void> }>()
  /** The command of the last change, or undefined if there is nothing to deliver. */
  #received: Received | undefined
  /** The history of this server, to compare it with one from the others. */
  #history: CommandHistory | undefined
  /** Token of the last command that this server has received. */
  #token = 0
  /** The id of the last change, if this server has sent it. */
  #returned: unknown
  #lastRequest = 0
  readonly #queue = new CommandQueue(
    change => this.#submit(change),
    error => this.report(error),
  )
  /**
   * The ids of commands that this server has already delivered, but that the others may only receive later, even after
   * further merges. The values say when this server found that out.
   */
  readonly #orphans = new Map<string, number>()
  readonly #reportedAtMs = new Map<string, number>()

  constructor(group: Promise<Group>, options: ServerClusterOptions) {
    this.#options = options
    if (options.order === 'fifo')
      this.#fifo = new FifoRoute({
        onCommand: (command, from) => {
          if (command === undefined) this.malformed++
          else this.#deliver({ command, from, isOwn: false })
        },
        report: this.report,
      })
    this.#opened = this.#open(group)
    this.#ready = this.#opened.then(replica => this.#announce(replica))
    this.#ready.catch(error => this.#onFailed(error))
  }

  /** Resolves when the other servers know this one. Rejects if it could not join the group. */
  get ready(): Promise<void> {
    return this.#isAlone ? Promise.resolve() : this.#ready
  }

  /** Resolves when the last namespace has been removed. Without a quorum, `left` is still pending then. */
  get closed(): Promise<{ readonly left: Promise<void> }> {
    return this.#closed.promise
  }

  /** Undefined until this server has joined the group. */
  get history(): CommandHistory | undefined {
    return this.#history
  }

  /** The position of the last received command in the total order. */
  get token(): number {
    return this.#token
  }

  get timeOfDay(): number {
    return this.#group?.internals.clock.timeOfDay() ?? Date.now()
  }

  /** The incarnations of the servers. Await `ready` first. */
  get servers(): string[] {
    if (this.#isAlone || this.#history === undefined) return [this.#self]
    return [...this.#history.servers].filter(server => this.#isMember(server))
  }

  add(namespace: NamespaceAdapter): void {
    this.#namespaces.set(namespace.name, namespace)
  }

  /**
   * Removes a namespace. When the last one is removed, this server leaves the cluster.
   * @param drained  resolves when the namespace's clients no longer need the events of other servers
   */
  async remove(namespace: NamespaceAdapter, drained: Promise<void>): Promise<void> {
    const stalled = Promise.withResolvers<void>()
    const watch = watchForStall(() => this.#queue.settled + (this.#fifo?.sent ?? 0), CLOSE_MS, stalled.resolve)
    await Promise.race([drained, stalled.promise])
    if (this.#namespaces.get(namespace.name) === namespace) this.#namespaces.delete(namespace.name)
    if (this.#namespaces.size > 0) return clearInterval(watch)
    const leave = async (replica: Replica<CommandHistory, EncodedCommand>) => {
      if (this.#fifo !== undefined) await this.#fifo.close()
      await new Promise<void>(resolve => this.#queue.add(encodeCommand({ type: 'close', nsp: '' }), false, resolve))
      this.#unwatchOutages?.()
      this.#unwatchLeaving?.()
      replica.close()
      this.#channel?.close()
      this.#hasLeft = true
      this.#requests.keep(() => false)
    }
    const left = this.#opened.then(leave, () => {})
    await Promise.race([left, stalled.promise]).finally(() => clearInterval(watch))
    this.#closed.resolve({ left })
  }

  /**
   * Sends a command to all servers, including this one.
   * @param isKept  whether a server that misses the command, or a client that reconnects, receives it later
   * @param done  called at the command's position in the total order, or when it has failed
   */
  send(command: ClusterCommand, isKept: boolean, done?: () => void): void {
    const bytes = this.encode(command)
    if (bytes === undefined) done?.()
    else this.sendEncoded(bytes, isKept, done)
  }

  /** Like `send`, for the result of `encode`. */
  sendEncoded(bytes: Uint8Array, isKept: boolean, done?: () => void): void {
    if (this.#isAlone) this.#isolate()
    else if (this.#fifo === undefined) return this.#queue.add(bytes, isKept, done)
    else {
      this.#fifo.send(bytes)
      // Servers without the option read only the total order.
      if (!this.#isReady || !this.#fifo.reaches(this.#history!.servers))
        this.#queue.add(encodeCommand({ ...decodeCommand(bytes)!, isCopy: true }), isKept)
    }
    done?.()
  }

  /**
   * Throws if the application has made a mistake. If the bad data may have come from a client, it reports the error
   * instead and returns undefined.
   */
  encode(command: ClusterCommand): Uint8Array | undefined {
    try {
      return encodeCommand(command)
    } catch (error) {
      if (!(error instanceof TuttiError)) throw error
      this.report(error)
      return undefined
    }
  }

  /** Returns a new number for a command that the other servers will answer. */
  nextRequest(): number {
    return ++this.#lastRequest
  }

  /**
   * Resolves when every other server has answered the request that was just sent, or has left. See `ServerRequests`.
   */
  async collect(request: number, timeoutMs: number, answered: Answered): Promise<void> {
    if (!this.#isReady) await this.ready
    const others = this.servers.filter(server => server !== this.#self)
    await this.#requests.ask(others, timeoutMs, request, answered)
  }

  /**
   * Answers a request.
   * @param to  the incarnation of the server that sent it
   */
  answer(to: string, answer: ServerAnswer): void {
    const member = this.#group?.view.members.find(({ incarnation }) => incarnation === to)
    if (member === undefined) return
    this.#channel?.tell(member, bytesOf(answer)).catch(error => {
      // If the other server has left meanwhile, it needs no answer.
      if (this.#isMember(to) && !isLost(error) && error.code !== 'ERR_TUTTI_NOT_MEMBER') this.report(error)
    })
  }

  get #isAlone(): boolean {
    return this.#hasLeft || (this.#options.whenBlocked === 'local' && !this.#group?.internals.reachesQuorum)
  }

  get #self(): string {
    return this.#group?.self.incarnation ?? ''
  }

  #isMember(server: string): boolean {
    return this.#group?.view.members.some(({ incarnation }) => incarnation === server) ?? false
  }

  async #open(joining: Promise<Group>): Promise<Replica<CommandHistory, EncodedCommand>> {
    const { name, keepMs } = this.#options
    const group = await joining
    refuseForeignGroup(group)
    this.#group = group
    if (this.#options.whenBlocked === 'local') this.#unwatchOutages = watchOutages(group, this.#isolate)
    this.#unwatchLeaving = listenTo(group, 'left', this.#isolate)
    const channel = group.channel(`socket.io ${name}`)
    channel.on('told', ({ from, data }) => {
      const answer = decodeAnswer(data)
      if (answer === undefined) this.malformed++
      else this.#requests.answer(from.incarnation, answer)
    })
    channel.on('view', (_, { stayed }) => this.#onView(stayed.length === 0))
    this.#channel = channel
    this.#fifo?.open(group, name)
    const replica = await group.replicate<CommandHistory, EncodedCommand>(SOCKET_IO_PREFIX + name, {
      ...(historyMachine(performance, keepMs) as ReplicaOptions<CommandHistory, EncodedCommand>),
      apply: (history, change, { from, token }) => {
        this.#received = this.#add(history, change, from.incarnation, Number(token))
        return undefined
      },
    })
    replica.on('change', () => {
      if (this.#received !== undefined) this.#deliver(this.#received)
      this.#queue.settle(this.#returned)
    })
    replica.on('replaced', history => {
      this.#onReplaced(history)
      if (this.#isReady) this.#renew(replica)
    })
    this.#replica = replica
    this.#history = replica.state
    this.#scheduleHeartbeat()
    return replica
  }

  /** A heartbeat waits for the previous one, so that they do not pile up during an outage. */
  readonly #scheduleHeartbeat = (): void => {
    const { heartbeatMs } = this.#options
    if (!heartbeatMs) return
    this.#group!.internals.after(heartbeatMs, () => {
      if (this.#namespaces.size === 0) return
      if (this.#history!.hasClients(this.#self)) this.send(this.#announcement(), false, this.#scheduleHeartbeat)
      else this.#scheduleHeartbeat()
    })
  }

  #announcement(): ClusterCommand {
    return { type: 'open', nsp: '', keepMs: this.#options.keepMs, timeOfDay: this.timeOfDay }
  }

  /**
   * Handles a new view.
   * @param isNewIncarnation  whether this member has rejoined after an exclusion or a merge
   */
  #onView(isNewIncarnation: boolean): void {
    const isMember = (server: string) => this.#isMember(server)
    this.#history?.keep(isMember, performance.now())
    this.#requests.keep(isMember)
    if (!isNewIncarnation || this.#replica === undefined) return
    this.#requests.fail(new Error('the group has excluded this Socket.IO server, which is rejoining. Try again'))
    this.#renew(this.#replica)
    if (this.#fifo === undefined) return
    const why =
      'this Socket.IO server was separated from the other Socket.IO servers. ' +
      "With order: 'fifo', it has missed the broadcasts and other calls that they made meanwhile"
    this.report(new TuttiError('ERR_TUTTI_EXCLUDED', why))
    for (const namespace of this.#namespaces.values()) namespace.onMissed()
  }

  readonly #isolate = (): void => {
    for (const namespace of this.#namespaces.values()) namespace.onIsolated()
  }

  #renew(replica: Replica<CommandHistory, EncodedCommand>): void {
    this.#isReady = false
    this.#queue.pause()
    this.#ready = this.#announce(replica)
    this.#ready.catch(error => this.#onFailed(error))
  }

  /** Called if this server cannot enter the cluster. Its commands then fail too, instead of piling up. */
  #onFailed(error: unknown): void {
    this.#queue.resume()
    this.#fifo?.resume()
    this.report(error)
  }

  /** Announces this server to the others, and resends the commands that may have been lost. */
  async #announce(replica: Replica<CommandHistory, EncodedCommand>): Promise<void> {
    try {
      await replica.send([null, false, encodeCommand(this.#announcement())])
    } catch (error) {
      if (isLost(error)) return this.#announce(replica)
      throw error
    }
    this.#isReady = true
    this.#queue.resume()
    this.#fifo?.resume()
    for (const namespace of this.#namespaces.values()) namespace.onRenewed()
  }

  async #submit(change: EncodedCommand): Promise<void> {
    const replica = this.#replica ?? (await this.#opened)
    try {
      // A kept command must not wait for this member's next incarnation, where it would overtake the commands that are
      // resent.
      await replica.send(change, { safe: this.#options.isSafe, conditional: typeof change[0] === 'string' })
    } catch (error) {
      if (!isLost(error)) throw error
      if (this.#isReady) this.#renew(replica)
    }
  }

  /**
   * Adds a change to the history. Returns its command, or undefined if that is malformed or has already been applied.
   */
  #add(history: CommandHistory, change: unknown, from: string, token: number): Received | undefined {
    const [id, isRepeated, bytes]: unknown[] = Array.isArray(change) ? change : []
    const isKept = typeof id === 'string'
    const isOwn = isKept ? this.#queue.isOwn(id) : from === this.#self
    this.#returned = isOwn ? id : undefined
    // This server has applied its own command within the call, and need not decode it.
    if (isKept && isOwn && bytes instanceof Uint8Array) {
      this.#keep(history, new HistoryEntry(id, from, token, bytes, performance.now()), isRepeated)
      return undefined
    }
    const command = decodeCommand(bytes)
    if (command === undefined) {
      this.malformed++
      return undefined
    }
    const atMs = performance.now()
    const received = { command, from, isOwn }
    if (isKept)
      return this.#keep(history, new HistoryEntry(id, from, token, bytes as Uint8Array, atMs), isRepeated)
        ? received
        : undefined
    this.#token = token
    history.change(command, from, atMs)
    if (command.type === 'open') this.#fifo?.greet()
    if (command.type === 'close') this.#requests.keep(server => server !== from)
    return received
  }

  /** Returns whether the entry is new to the clients of this server. */
  #keep(history: CommandHistory, entry: HistoryEntry, isRepeated: unknown): boolean {
    this.#token = entry.token
    if (isRepeated && history.has(entry.id)) return false
    history.add(entry)
    return !this.#orphans.delete(entry.id)
  }

  /**
   * Adopts the history of the other servers, after the group has continued without this one or two groups have merged.
   */
  #onReplaced(history: CommandHistory): void {
    const difference = history.difference(this.#history!)
    this.#history = history
    if (difference === undefined) {
      for (const namespace of this.#namespaces.values()) namespace.onMissed()
      return
    }
    const { missed, orphans } = difference
    for (const entry of missed) {
      const { id, from, token, command } = entry
      this.#token = token
      if (command === undefined) this.malformed++
      else if (!this.#orphans.delete(id)) this.#deliver({ command, from, isOwn: this.#queue.isOwn(id) })
      this.#queue.settle(id)
    }
    const nowMs = performance.now()
    for (const [id, atMs] of this.#orphans) if (nowMs - atMs > this.#options.keepMs) this.#orphans.delete(id)
    for (const { id, bytes } of orphans) {
      this.#orphans.set(id, nowMs)
      if (this.#queue.isOwn(id)) this.#queue.onOrphaned(id, bytes)
    }
  }

  #deliver(received: Received): void {
    const { command, from, isOwn } = received
    if (command.isCopy && this.#fifo !== undefined) return
    const namespace = this.#namespaces.get(command.nsp)
    try {
      if (namespace !== undefined) namespace.deliver(received)
      // Without the namespace, answer that no client here will respond.
      else if (!isOwn && 'request' in command && command.request !== undefined)
        this.answer(from, { request: command.request, isLast: true, value: 0 })
    } catch (error) {
      // A listener of the application threw. Rethrow later, so that the next commands still reach this server.
      queueMicrotask(() => {
        throw error
      })
    }
  }

  /** Reports each kind of error at most once a minute, because it may recur for every command. */
  readonly report = (error: unknown): void => {
    const code = error instanceof TuttiError ? error.code : String(error)
    // The application has left the group.
    if (error instanceof TuttiError && code === 'ERR_TUTTI_LEFT' && error.cause === undefined) return
    const kind = code === 'ERR_TUTTI_OPTION' ? String(error) : code
    const nowMs = performance.now()
    for (const [each, atMs] of this.#reportedAtMs) if (nowMs - atMs > REPORT_MS) this.#reportedAtMs.delete(each)
    if (this.#reportedAtMs.has(kind)) return
    this.#reportedAtMs.set(kind, nowMs)
    if (error instanceof TuttiError && this.#group?.listenerCount('error')) this.#group.emit('error', error)
    else warnOfFailure(this.#group, 'the Socket.IO adapter', error)
  }
}

function bytesOf(answer: ServerAnswer): Uint8Array {
  try {
    return encodeAnswer(answer)
  } catch (error) {
    return encodeAnswer({ request: answer.request, isLast: true, error: `a server could not answer: ${error}` })
  }
}
