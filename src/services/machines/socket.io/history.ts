import type { ClientSession, ClusterCommand } from './command.js'
import { HistoryEntry } from './entry.js'
import { decodeValues, encodeValue } from './values.js'

/** The oldest commands are dropped beyond this size. */
const BYTES_MAX = 64 * 1024 * 1024
/** Each part of a snapshot is a message of its own, so entries are batched into parts of this size. */
const PART_BYTES = 64 * 1024
const PRUNE_INTERVAL_MS = 1_000
/** For a dedicated server that has heard no setting: enough for the default of `connectionStateRecovery`. */
const KEEP_MS_DEFAULT = 180_000

interface SavedSession {
  readonly nsp: string
  readonly session: ClientSession
  /** Incarnation of the server to which the client is connected, or was. */
  readonly server: string
  /** When this server learned of the connection, or of its loss. */
  readonly atMs: number
  /**
   * For a lost session: the last time of day at which its client is known to have been connected. Unlike `atMs`, it
   * survives a replay, and counts downtime. Undefined if a member before 0.7 has sent or recorded the loss.
   */
  readonly lastSeen?: number | undefined
}

/**
 * The state that all servers of a cluster share: the list of servers, the latest commands, and the clients' sessions.
 * Commands change it in total order. Clocks only decide when entries are dropped.
 */
export class CommandHistory {
  /** Incarnations of the members that are servers. */
  readonly servers = new Set<string>()
  readonly #keepMs: number | undefined
  /** The longest setting of a server since the cluster was last empty. */
  #announcedKeepMs: number | undefined
  #entries: HistoryEntry[] = []
  #bytes = 0
  /** Id of the last entry that was dropped. */
  #before = ''
  /** Token of the last entry that was dropped for lack of space. */
  #evictedToken = 0
  #pruneAtMs = 0
  /** Sessions by pid. Those in `#lost` are in the order in which they lost their connection. */
  readonly #connected = new Map<string, SavedSession>()
  readonly #lost = new Map<string, SavedSession>()
  /** The last time of day that each server has stated. If the server crashes, its clients count as lost since then. */
  #timesOfDay = new Map<string, number>()

  /** @param keepMs  how long commands, and sessions without a connection, are kept. Default: as announced */
  constructor(keepMs?: number) {
    this.#keepMs = keepMs
  }

  /**
   * Whether the command has already been added. Only recent commands are ever resent, so the search starts at the end.
   */
  has(id: string): boolean {
    return this.#entries.findLastIndex(entry => entry.id === id) >= 0
  }

  add(entry: HistoryEntry): void {
    this.#entries.push(entry)
    this.#bytes += entry.byteLength
    if (entry.atMs >= this.#pruneAtMs || this.#bytes > BYTES_MAX) this.prune(entry.atMs)
  }

  /**
   * Applies a command that concerns the list of servers or the sessions.
   * @param from  the incarnation of the sender
   */
  change(command: ClusterCommand, from: string, nowMs: number): void {
    const { type, nsp, timeOfDay } = command
    if (typeof timeOfDay === 'number') this.#timesOfDay.set(from, timeOfDay)
    if (type === 'open') {
      const othersMs = this.servers.size > 0 ? (this.#announcedKeepMs ?? KEEP_MS_DEFAULT) : 0
      this.#announcedKeepMs = Math.max(othersMs, command.keepMs ?? KEEP_MS_DEFAULT)
      this.servers.add(from)
    } else if (type === 'close') this.servers.delete(from)
    else if (type === 'save') {
      const { session, isConnected } = command
      this.#forget(session.pid)
      const saved = { nsp, session, server: from, atMs: nowMs }
      if (isConnected) this.#connected.set(session.pid, saved)
      else this.#lost.set(session.pid, { ...saved, lastSeen: timeOfDay })
    } else if (type === 'restore') this.#disconnect(command.pid, nowMs)
    else if (type === 'forget') this.#forget(command.pid)
  }

  /**
   * Removes the servers that have left the group, and marks their clients as disconnected.
   * @param isMember  whether an incarnation is in the group
   */
  keep(isMember: (incarnation: string) => boolean, nowMs: number): void {
    for (const server of this.servers) if (!isMember(server)) this.servers.delete(server)
    for (const [pid, { server }] of this.#connected) if (!isMember(server)) this.#disconnect(pid, nowMs)
    for (const server of this.#timesOfDay.keys()) if (!isMember(server)) this.#timesOfDay.delete(server)
  }

  /** Whether a session's client is connected to the server with that incarnation. */
  hasClients(incarnation: string): boolean {
    for (const { server } of this.#connected.values()) if (server === incarnation) return true
    return false
  }

  /** Returns the session of a client that lost its connection at most `ageMsMax` ago, by both clocks. */
  session(nsp: string, pid: string, ageMsMax: number, nowMs: number, timeOfDay: number): ClientSession | undefined {
    const saved = this.#lost.get(pid)
    if (saved?.nsp !== nsp) return undefined
    const { atMs, lastSeen = timeOfDay, session } = saved
    return Math.max(nowMs - atMs, timeOfDay - lastSeen) <= ageMsMax ? session : undefined
  }

  /** Returns the entries after the one with this token, or undefined if some of them have been dropped. */
  after(token: number): readonly HistoryEntry[] | undefined {
    if (token < this.#evictedToken) return undefined
    let [low, high] = [0, this.#entries.length]
    while (low < high) {
      const middle = (low + high) >> 1
      if (this.#entries[middle].token > token) high = middle
      else low = middle + 1
    }
    return this.#entries.slice(low)
  }

  /**
   * Compares this history with the one that the server had before. `missed` lists the entries that the old history
   * lacks, and `orphans` those that only the old one has. Returns undefined if the two have no entry in common.
   */
  difference(
    old: CommandHistory,
  ): { readonly missed: readonly HistoryEntry[]; readonly orphans: readonly HistoryEntry[] } | undefined {
    const idsOf = (history: CommandHistory) => [history.#before, ...history.#entries.map(({ id }) => id)]
    const [ids, oldIds] = [idsOf(this), idsOf(old)]
    const [known, oldKnown] = [new Set(ids), new Set(oldIds)]
    const common = oldIds.find(id => known.has(id))
    if (common === undefined) return undefined
    return {
      missed: this.#entries.slice(ids.indexOf(common)).filter(({ id }) => !oldKnown.has(id)),
      orphans: old.#entries.slice(oldIds.indexOf(common)).filter(({ id }) => !known.has(id)),
    }
  }

  /** The history as bytes, in parts. Later changes do not affect them. */
  snapshot(nowMs: number): Iterable<Uint8Array> {
    const agesOf = (sessions: Map<string, SavedSession>) =>
      [...sessions.values()].map(saved => ({ ...saved, atMs: nowMs - saved.atMs }))
    const [connected, lost] = [agesOf(this.#connected), agesOf(this.#lost)]
    const state: State = {
      before: this.#before,
      cut: this.#evictedToken,
      servers: [...this.servers],
      connected,
      lost,
      keepMs: this.#announcedKeepMs,
      timesOfDay: [...this.#timesOfDay],
    }
    const entries = [...this.#entries]
    return (function* () {
      const part = [encodeValue(state)]
      let partBytes = 0
      for (const { id, from, token, bytes, atMs } of entries) {
        const row: Row = [id, from, token, nowMs - atMs, bytes]
        if (partBytes >= PART_BYTES) {
          yield Buffer.concat(part.splice(0))
          partBytes = 0
        }
        part.push(encodeValue(row))
        partBytes += bytes.length
      }
      yield Buffer.concat(part)
    })()
  }

  /** The reverse of `snapshot`. */
  static restore(bytes: Uint8Array, keepMs: number | undefined, nowMs: number): CommandHistory {
    const history = new CommandHistory(keepMs)
    const [state, ...rows] = decodeValues(bytes) as [State, ...Row[]]
    history.#announcedKeepMs = state.keepMs
    history.#timesOfDay = new Map(state.timesOfDay)
    for (const [id, from, token, ageMs, bytes] of rows)
      history.add(new HistoryEntry(id, from, token, bytes, nowMs - ageMs))
    if (history.#before === '') history.#before = state.before
    history.#evictedToken = Math.max(history.#evictedToken, state.cut)
    for (const server of state.servers) history.servers.add(server)
    for (const saved of state.connected)
      history.#connected.set(saved.session.pid, { ...saved, atMs: nowMs - saved.atMs })
    for (const saved of state.lost) history.#lost.set(saved.session.pid, { ...saved, atMs: nowMs - saved.atMs })
    return history
  }

  #disconnect(pid: string, nowMs: number): void {
    const saved = this.#connected.get(pid)
    if (saved === undefined) return
    this.#connected.delete(pid)
    this.#lost.set(pid, { ...saved, atMs: nowMs, lastSeen: this.#timesOfDay.get(saved.server) })
  }

  #forget(pid: string): void {
    this.#connected.delete(pid)
    this.#lost.delete(pid)
  }

  /** Drops expired entries and sessions, and the oldest entries beyond the size limit. */
  prune(nowMs: number): void {
    this.#pruneAtMs = nowMs + PRUNE_INTERVAL_MS
    const keepMs = this.#keepMs ?? this.#announcedKeepMs ?? KEEP_MS_DEFAULT
    const isOld = ({ atMs }: { readonly atMs: number }) => nowMs - atMs > keepMs
    for (const [pid, saved] of this.#lost) {
      if (!isOld(saved)) break
      this.#lost.delete(pid)
    }
    // Make room for many commands at once, because removing them one at a time is slow.
    const bytesMax = this.#bytes > BYTES_MAX ? BYTES_MAX / 2 : BYTES_MAX
    let dropped = 0
    for (const entry of this.#entries) {
      const isBeyond = this.#bytes > bytesMax
      if (!isBeyond && !isOld(entry)) break
      // Once a later entry expires, those dropped for lack of space would have expired too, so an idle client can
      // recover again.
      this.#evictedToken = isOld(entry) ? 0 : entry.token
      this.#before = entry.id
      this.#bytes -= entry.byteLength
      dropped++
    }
    this.#entries.splice(0, dropped)
  }
}

/** The first value of a snapshot. Each `atMs` is an age. */
interface State {
  readonly before: string
  readonly cut: number
  readonly keepMs?: number | undefined
  /** Absent before 0.7. */
  readonly timesOfDay?: readonly (readonly [server: string, timeOfDay: number])[]
  readonly servers: readonly string[]
  readonly connected: readonly SavedSession[]
  readonly lost: readonly SavedSession[]
}

/** An entry in a snapshot, with its age and its command as bytes. */
type Row = [id: string, from: string, token: number, ageMs: number, command: Uint8Array]
