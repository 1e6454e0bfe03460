import type { TraceLine } from '../trace.js'
import { attribute, revealOrders } from './attribution.js'
import { readFromLogs } from './catching-up.js'
import { type Decree, noteAgreement } from './decree.js'
import { counted, Keys, type Life, type SentMessage, type Stay, selfOf, type Tell, type TracedProcess } from './life.js'
import { place } from './placement.js'

/** A trace in the form that checkers use: the sends, views and deliveries of each life, and the votes for each view. */
export interface History {
  readonly processes: readonly TracedProcess[]
  readonly lives: readonly Life[]
  /** The lives, by `senderOf`. */
  readonly bySender: ReadonlyMap<string, Life>
  readonly byIncarnation: ReadonlyMap<string, Life>
  /** Number of lives by member name. An incarnation that only the views of others show counts too. */
  readonly livesOf: ReadonlyMap<string, number>
  /** The agreements, by the tag of the closing view. */
  readonly decrees: ReadonlyMap<number, Decree>
  /** Whether some messages in total order belong to channels, and so are not in the trace. */
  readonly hasChannels: boolean
  /** The number of seats in the view that was closed last, or 0 if it had none. */
  readonly seats: number
}

/** Codes of errors without an id that end a life. */
const ENDINGS: ReadonlySet<string> = new Set([
  'ERR_TUTTI_LEAVE_TIMEOUT',
  'ERR_TUTTI_LEFT',
  'ERR_TUTTI_NAME',
  'ERR_TUTTI_LOG',
  'ERR_TUTTI_LOG_CORRUPT',
])

/** Errors of messages that were sent, at least in part. */
const DOUBTFUL: ReadonlySet<string> = new Set(['ERR_TUTTI_EXCLUDED', 'ERR_TUTTI_FATE_UNKNOWN'])

type Command = Extract<TraceLine, { op: string }>
type Event = Extract<TraceLine, { event: string }>
type MessageEvent = Extract<Event, { event: 'message' }>

const idOf = ({ incarnation, view, index, token }: MessageEvent): string => `${incarnation} ${view} ${index} ${token}`

export function historyOf(trace: readonly TraceLine[]): History {
  const reader = new TraceReader(readFromLogs(trace))
  for (const line of trace) reader.read(line)
  return reader.history()
}

/** One process while its lines are read. */
interface Reading {
  readonly process: TracedProcess
  readonly byId: Map<string, SentMessage | Tell>
  life: Life
  stay: Stay | undefined
  /** The messages of the latest replay, until the next view. */
  replayed: MessageEvent[]
  /** Index of the last message in the checkpoint with which that replay began, at most. */
  restoredUpTo?: number
  /** Index of the last message in the latest `restore`. */
  snapshotIndex?: number | undefined
  /** Index of the last message that the application had at the latest `recovered`, until the next view. */
  caughtUpTo?: number | undefined
  /** Whether the last error was ERR_TUTTI_LEFT. */
  isRefusal: boolean
  /** The view that was broken last, and when, if only errors of lost messages have followed. */
  justBroken: { readonly stay: Stay | undefined; readonly t: number | undefined } | undefined
}

/** An excluded joiner may enter again as the same incarnation. Its application has none of the earlier views. */
function waiveTellsToExcludedJoiners({ process, stays }: Life, byIncarnation: History['byIncarnation']): void {
  for (const { before, incarnations, lineage, id, line } of stays) {
    for (const { name, incarnation } of before?.members ?? []) {
      const first = byIncarnation.get(incarnation)?.stays[0]
      if (incarnations.has(incarnation) || first?.lineage !== lineage || first.id < id) continue
      for (const tell of process.tells) if (tell.to === name && tell.line < line) tell.refused = true
    }
  }
}

function countLives(lives: readonly Life[], byIncarnation: History['byIncarnation']): Map<string, number> {
  const members = lives.flatMap(({ stays }) => stays.flatMap(stay => stay.members))
  const untraced = new Map(
    members.filter(each => !byIncarnation.has(each.incarnation)).map(each => [each.incarnation, each.name]),
  )
  return counted([...lives.map(({ process }) => process.name), ...untraced.values()], name => name)
}

class TraceReader {
  readonly #readings = new Map<string, Reading>()
  readonly #decrees = new Map<number, Decree>()
  readonly #keys = new Keys()
  /** Sends without an order, which have their group's default. */
  readonly #unordered = new Map<SentMessage, TracedProcess>()
  /** Names of the groups with logs. */
  readonly #logged = new Set<string>()
  /** The lineage in which each message in total order was delivered, by `idOf`. */
  readonly #lineages = new Map<string, string>()
  #hasChannels = false
  #seats = 0
  #line = -1
  readonly #fromLogs: ReadonlySet<TraceLine>

  constructor(fromLogs: ReadonlySet<TraceLine>) {
    this.#fromLogs = fromLogs
  }

  read(line: TraceLine): void {
    this.#line++
    if ('event' in line && line.event === 'proposed') this.#seats = line.seats?.[0]?.count ?? 0
    if ('event' in line && noteAgreement(this.#decrees, line)) return
    let reading = this.#readings.get(line.process)
    if (reading === undefined) {
      reading = begun(line.process)
      this.#readings.set(line.process, reading)
    }
    if ('op' in line) this.#command(reading, line)
    else this.#event(reading, line)
  }

  history(): History {
    const processes = [...this.#readings.values()].map(({ process }) => process)
    revealLives(processes)
    const lives = processes.flatMap(process => process.lives)
    revealOrders(this.#unordered, lives)
    for (const { group, sends } of processes)
      if (this.#logged.has(group)) for (const send of sends) Object.assign(send, { order: 'total', safe: true })
    assignEras(lives.filter(({ process }) => this.#logged.has(process.group)).flatMap(life => life.stays))
    for (const life of lives) {
      const last = life.stays.at(-1)
      if (last?.end === 'open' && life.fate !== 'live') last.end = life.fate === 'left' ? 'left' : 'broken'
    }
    const misledViews = new Set([...this.#decrees.values()].map(({ misledView }) => misledView))
    for (const { before, lineage, id } of lives.flatMap(life => life.stays))
      if (before && misledViews.has(before.view)) before.isMisled = lineage !== before.lineage && id === before.id + 1
    attribute(processes, place(processes, lives))
    const byIncarnation = new Map(lives.map(life => [life.incarnation, life]))
    for (const life of lives) waiveTellsToExcludedJoiners(life, byIncarnation)
    return {
      processes,
      lives,
      bySender: new Map(lives.map(life => [selfOf(life), life])),
      byIncarnation,
      livesOf: countLives(lives, byIncarnation),
      decrees: this.#decrees,
      hasChannels: this.#hasChannels,
      seats: this.#seats,
    }
  }

  #command(reading: Reading, line: Command): void {
    const { process, byId, life, stay } = reading
    reading.justBroken = undefined
    let item: SentMessage | Tell
    if (line.op === 'send') {
      const { data, order = 'fifo', safe = false, id } = line
      const answers = { packedIn: undefined, refused: false, isUnsent: false, isLost: false }
      const isOutside = stay === undefined ? life.ordinal > 0 : stay.end === 'broken'
      const sent = { key: this.#keys.of(data), order, safe, line: this.#line, hasId: id !== undefined, isOutside }
      item = { ...sent, ...answers, sentView: undefined, sentLineage: undefined }
      process.sends.push(item)
      if (line.order === undefined) this.#unordered.set(item, process)
    } else if (line.op === 'tell') {
      item = { key: this.#keys.of(line.data), to: line.to, line: this.#line, refused: false, isUnsent: false }
      process.tells.push(item)
    } else {
      if (line.op === 'leave') process.isLeaving = true
      if (line.op === 'channel') this.#hasChannels = true
      return
    }
    if (line.id !== undefined) byId.set(line.id, item)
  }

  #event(reading: Reading, line: Event): void {
    const { process, byId, life, stay, justBroken } = reading
    if (line.event !== 'error') reading.justBroken = undefined
    switch (line.event) {
      case 'ready':
        process.name = line.name
        process.group = line.group ?? ''
        process.servers = line.servers
        process.isNamed = true
        life.incarnation = line.incarnation
        break
      case 'view':
        this.#view(reading, line)
        break
      case 'unread-view':
        process.unreadView = { ...line, view: `${line.lineage} ${line.id}` }
        break
      case 'message':
        life.hasReplayed ||= this.#fromLogs.has(line)
        if (!this.#fromLogs.has(line)) this.#deliver(reading, line)
        else if (line.index! > (reading.replayed.at(-1)?.index ?? 0)) reading.replayed.push(line)
        else reading.replayed = [line]
        break
      case 'told':
        life.told.push({ key: this.#keys.of(line.data), name: line.from, incarnation: line.incarnation, stay })
        break
      case 'sent': {
        const item = byId.get(line.id)
        if (item !== undefined && 'sentView' in item) {
          item.sentView = line.view
          item.sentLineage = line.lineage
        }
        break
      }
      case 'error': {
        const item = line.id === undefined ? undefined : byId.get(line.id)
        if (item !== undefined) {
          item.refused = true
          if ('isLost' in item) item.isLost = line.code === 'ERR_TUTTI_EXCLUDED'
          item.isUnsent = !DOUBTFUL.has(line.code) && !('sentView' in item && item.sentView !== undefined)
        }
        if (line.id === undefined && line.code === 'ERR_TUTTI_FATE_UNKNOWN') {
          // An offer has failed while its parts were sent. No later one can have been accepted meanwhile.
          const offer = process.sends.findLast(send => !send.hasId)
          if (offer !== undefined) offer.refused = true
        }
        if (line.id === undefined && ENDINGS.has(line.code)) life.fate = 'failed'
        reading.isRefusal = line.code === 'ERR_TUTTI_LEFT'
        break
      }
      case 'excluded':
        this.#break(reading, line)
        life.fate = 'excluded'
        life.endLine = this.#line
        reading.life = born(process, line.incarnation)
        process.lives.push(reading.life)
        reading.stay = undefined
        break
      case 'recovered':
        this.#logged.add(process.group)
        reading.restoredUpTo = Math.min(line.upTo ?? 0, (reading.replayed[0]?.index ?? Number.POSITIVE_INFINITY) - 1)
        reading.caughtUpTo = line.upTo ?? reading.replayed.at(-1)?.index ?? reading.snapshotIndex ?? 0
        break
      case 'restore':
        reading.snapshotIndex = line.index
        break
      case 'merged':
        if (!line.won) this.#break(reading, line)
        break
      case 'blocked':
        if (line.reason !== 'window') life.blockedBy.add(line.reason)
        break
      case 'unblocked':
        life.blockedBy.delete(line.reason)
        break
      case 'left':
        // A leaving member refuses commands with the same error that ends a life. Some commands have no id.
        if (life.fate === 'live' || (life.fate === 'failed' && reading.isRefusal)) life.fate = 'left'
        break
      case 'crashed':
        life.fate = 'crashed'
        if (justBroken?.stay !== undefined && justBroken.t === line.t) justBroken.stay.isCutShort = true
    }
  }

  #view(reading: Reading, line: Extract<Event, { event: 'view' }>): void {
    const { process, life, stay: before } = reading
    const { lineage, id, members, primary, transfer, change } = line
    const isSuccessor = before?.lineage === lineage && before.end === 'open'
    if (isSuccessor) before.end = 'survived'
    else if (before !== undefined) this.#break(reading, line)
    const stay: Stay = {
      ordinal: life.stays.length,
      lineage,
      era: lineage,
      id,
      line: this.#line,
      view: `${lineage} ${id}`,
      members,
      incarnations: new Set(members.map(member => member.incarnation)),
      primary,
      transfer,
      change,
      before,
      isSuccessor,
      isShared: isSuccessor || (before !== undefined && (transfer?.includes(process.name) ?? false)),
      caughtUpTo: before?.lineage === lineage ? undefined : reading.caughtUpTo,
      deliveries: [],
      end: 'open',
      isCutShort: false,
      isMisled: false,
    }
    life.stays.push(stay)
    reading.stay = stay
    reading.caughtUpTo = undefined
    // A member that catches up may get the first messages of this view in a checkpoint, or from its log.
    this.#creditCheckpoint(reading, stay)
    // They end the replay. An earlier lineage may have had a view with the same number.
    const replayed = reading.replayed.splice(0)
    const isEarlier = (message: MessageEvent): boolean =>
      message.view !== id || (this.#lineages.get(idOf(message)) ?? lineage) !== lineage
    const first = replayed.findLastIndex(isEarlier) + 1
    for (const { incarnation, data } of life.stays.length === 1 ? replayed.slice(0, first) : [])
      if (incarnation === life.incarnation) life.ownReplayed.push(this.#keys.of(data))
    for (const message of replayed.slice(first)) this.#deliver(reading, message)
  }

  /** Counts the messages of a view as delivered that the member has restored as part of a state. */
  #creditCheckpoint(reading: Reading, stay: Stay): void {
    const { life, restoredUpTo = 0 } = reading
    if (restoredUpTo === 0) return
    reading.restoredUpTo = 0
    const [longest] = [...this.#readings.values()]
      .flatMap(({ process }) => process.lives.flatMap(({ stays }) => stays))
      .filter(({ view, incarnations }) => view === stay.view && incarnations.has(life.incarnation))
      .sort((a, b) => b.deliveries.length - a.deliveries.length)
    for (const seen of longest?.deliveries.filter(({ index }) => index! <= restoredUpTo) ?? []) {
      const delivery = { ...seen, line: this.#line, stay }
      life.deliveries.push(delivery)
      stay.deliveries.push(delivery)
    }
  }

  #deliver({ life, stay }: Reading, line: MessageEvent): void {
    const { from: name, incarnation, view, order, index, safe = false } = line
    const key = this.#keys.of(line.data)
    const delivery = { key, name, incarnation, view, order, index, safe, line: this.#line, stay, send: undefined }
    life.deliveries.push(delivery)
    stay?.deliveries.push(delivery)
    if (stay !== undefined && index !== undefined) this.#lineages.set(idOf(line), stay.lineage)
  }

  /** The messages that this member packed last in its view may never be delivered. */
  #break(reading: Reading, { t }: Event): void {
    const { process, stay } = reading
    if (stay !== undefined) stay.end = 'broken'
    reading.justBroken = { stay, t }
    process.brokenAt = this.#line
  }
}

/**
 * Adds lives that only other members' traces show. A process can be excluded, rejoin, send and crash before its
 * application has read the event `excluded`. Such an incarnation belongs to the process of that name that has the send.
 */
function revealLives(processes: readonly TracedProcess[]): void {
  const known = new Set(processes.flatMap(({ lives }) => lives.map(life => life.incarnation)))
  const received = processes.flatMap(({ lives }) => lives.flatMap(life => [...life.deliveries, ...life.told]))
  for (const { name, incarnation, key } of received) {
    if (known.has(incarnation)) continue
    const sender = processes.find(process => process.name === name && hasSent(process, key))
    if (sender === undefined) continue
    known.add(incarnation)
    const { fate } = sender.lives[sender.lives.length - 1]
    sender.lives.push({ ...born(sender, incarnation), fate })
  }
}

const hasSent = ({ sends, tells }: TracedProcess, key: string): boolean =>
  sends.some(send => send.key === key) || tells.some(tell => tell.key === key)

function begun(id: string): Reading {
  const process: TracedProcess = {
    id,
    name: '',
    group: '',
    isNamed: false,
    isLeaving: false,
    lives: [],
    sends: [],
    tells: [],
    brokenAt: -1,
  }
  const life = born(process, '')
  process.lives.push(life)
  return { process, byId: new Map(), life, stay: undefined, replayed: [], isRefusal: false, justBroken: undefined }
}

function born(process: TracedProcess, incarnation: string): Life {
  const ordinal = process.lives.length
  const endLine = Number.POSITIVE_INFINITY
  const history = {
    sends: [],
    deliveries: [],
    hasReplayed: false,
    ownReplayed: [],
    told: [],
    stays: [],
    blockedBy: new Set<string>(),
  }
  return { process, ordinal, incarnation, fate: 'live', endLine, ...history }
}

/**
 * Divides the lineages of a group with logs into eras. A restart of the whole group may lose the last messages that
 * were not durable, and then assigns their indices again. No incarnation outlives such a restart, so views that share
 * one belong to the same era.
 */
function assignEras(stays: readonly Stay[]): void {
  const eras = new Map<string, string>()
  for (const stay of stays.toSorted((a, b) => a.id - b.id)) {
    const keys = [...stay.incarnations].map(incarnation => `${stay.lineage} ${incarnation}`)
    stay.era = keys.map(key => eras.get(key)).find(era => era !== undefined) ?? stay.view
    for (const key of keys) eras.set(key, stay.era)
  }
}
