import { type Group, type Member, type Message, TuttiError, type View } from 'tutti'
import { type LanLimit, type LanMember, limitOf } from './limit.js'
import { sendLoad } from './load.js'
import { type LanCounts, type LanFigures, LanMeter } from './meter.js'
import type { LanNote } from './notes.js'
import { differences, type LanSettings } from './settings.js'
import { isLoad, LanTally } from './tally.js'

export interface LanListeners {
  /** Whom the member waits for, who has come or gone, and errors that do not end the run. */
  readonly onNotice?: (text: string) => void
  /** This member's figures of the last second. @param seconds  since the warm-up */
  readonly onSecond?: (seconds: number, figures: LanFigures) => void
}

export interface LanResult {
  /** Those that have reported figures. */
  readonly members: readonly LanMember[]
  /** Null in a partial result, whose figures cover different times. */
  readonly limit: LanLimit | null
  /** Why the result is partial. Empty if it is complete. */
  readonly partial: readonly string[]
  /** Violations of count or order. */
  readonly faults: readonly string[]
}

const TICK_MS = 20
/** How late a timer may be on an idle host. */
const SLACK_MS = process.platform === 'win32' ? 16 : 2
/** All members together send about this many pings in a tick. */
const PINGS_PER_TICK = 3
/** After its own end, a member gives up on the others when nothing has arrived for so long. */
const PATIENCE_MS = 10_000

/** What this member knows of a participant. */
interface Participant {
  address: string
  figures?: LanFigures
  hasEnded?: boolean
  checked?: Extract<LanNote, { kind: 'checked' }>
}

/** One member's part in a run. */
export class LanSession {
  readonly result: Promise<LanResult>
  readonly #group: Group
  readonly #settings: LanSettings
  readonly #listeners: LanListeners
  readonly #tally: LanTally
  /** By name: every member with equal settings that has been in a view. */
  readonly #known = new Map<string, Participant>()
  readonly #partial = new Set<string>()
  #phase: 'gathering' | 'running' | 'ending' | 'checked' | 'over' = 'gathering'
  #names: readonly string[] = []
  #present: readonly string[] = []
  /** Of the whole measurement and of this second. Empty during the warm-up. */
  #meters: LanMeter[] = []
  #bytesIn = 0
  #bytesOut = 0
  #lateMs = 0
  #timer: NodeJS.Timeout | undefined
  #stopLoad: (() => void) | undefined
  #resolve!: (result: LanResult) => void
  #reject!: (error: unknown) => void

  constructor(group: Group, settings: LanSettings, listeners: LanListeners) {
    this.#group = group
    this.#settings = settings
    this.#listeners = listeners
    this.#tally = new LanTally(settings)
    this.result = new Promise((resolve, reject) => {
      this.#resolve = resolve
      this.#reject = reject
    })
    // With logs, a member that is slow to join gets the first notes of its run from its log, before it has any view.
    let early: Message[] | null = []
    group
      .on('view', (view, { joined }) => {
        this.#onView(view, joined)
        for (const message of early ?? []) this.#onMessage(message)
        early = null
      })
      .on('message', message => (early ? void early.push(message) : this.#onMessage(message)))
      .on('told', message => this.#onMessage(message))
      .on('rejoining', () => this.#onExcluded())
      .on('error', ({ message }) => listeners.onNotice?.(message))
      .on('left', () => this.abort(new TuttiError('ERR_TUTTI_LEFT', 'this member had to leave the group')))
  }

  /** Ends the run with a partial result, or with this error if it has not begun. */
  abort(error: Error): void {
    if (this.#phase === 'over') return
    if (this.#phase === 'gathering') this.#reject(error)
    if (this.#phase === 'running' && this.#meters.length > 0) this.#publish()
    this.#partial.add(error.message)
    this.#finish()
  }

  #onView({ members }: View, joined: readonly Member[]): void {
    if (this.#phase === 'over') return
    const differencesOf = ({ meta }: Member): string => differences(meta, this.#settings)
    const equal = members.filter(member => differencesOf(member) === '')
    for (const { name, endpoint } of equal)
      this.#known.set(name, { ...this.#known.get(name), address: endpoint.address })
    this.#present = equal.map(({ name }) => name)
    if (this.#phase !== 'gathering') {
      for (const member of joined) this.#say({ kind: 'late' }, member)
      return this.#noteAbsences()
    }
    if (equal[0] !== members[0]) {
      const problem = `${members[0].name} runs with ${differencesOf(members[0])}: use the same settings on every host`
      return this.abort(new TuttiError('ERR_TUTTI_OPTION', problem))
    }
    for (const member of joined.filter(differencesOf))
      this.#listeners.onNotice?.(`refused ${member.name}, which runs with ${differencesOf(member)}`)
    const wanted = this.#settings.members
    if (equal.length < wanted)
      this.#listeners.onNotice?.(
        `waiting for ${wanted - equal.length} more of ${wanted}; here: ${this.#present.join(', ')}`,
      )
    else if (equal[0].name === this.#group.self.name) this.#announceStart(equal.slice(0, wanted))
  }

  #announceStart(members: readonly Member[]): void {
    const names = members.map(({ name }) => name).sort()
    this.#say({ kind: 'start', names, incarnations: members.map(({ incarnation }) => incarnation) })
  }

  #noteAbsences(): void {
    for (const name of this.#names) {
      if (this.#present.includes(name) || this.#known.get(name)?.checked !== undefined) continue
      this.#tally.excuse(name)
      this.#notePartial(`${name} dropped out`)
    }
    if (this.#names.filter(name => this.#present.includes(name)).length === 1 && this.#phase === 'running')
      return this.abort(new Error('no other member is left'))
    this.#advance()
  }

  #onExcluded(): void {
    if (this.#phase === 'gathering' || this.#phase === 'over') return
    for (const name of this.#names) this.#tally.excuse(name)
    this.#notePartial(`${this.#group.self.name} dropped out`)
  }

  #notePartial(reason: string): void {
    if (!this.#partial.has(reason)) this.#listeners.onNotice?.(reason)
    this.#partial.add(reason)
  }

  #onMessage({ from, data }: Message): void {
    if (this.#phase === 'ending' || this.#phase === 'checked') this.#timer!.refresh()
    if (!isLoad(data)) return this.#onNote(from, data)
    this.#tally.onMessage(from.name, data)
  }

  #onNote(from: Member, data: Buffer): void {
    const participant = this.#known.get(from.name)
    if (participant === undefined || this.#phase === 'over') return
    const note: LanNote = JSON.parse(data.toString())
    const { name, incarnation } = this.#group.self
    switch (note.kind) {
      case 'start':
      case 'late':
        if (this.#phase !== 'gathering') return
        if (note.kind === 'start' && note.incarnations.includes(incarnation)) return this.#start(note.names)
        return this.abort(new Error(`${from.name} is in a run that has begun: wait for its end, or use another --port`))
      case 'ping':
        if (from.name !== name) this.#bytesIn += note.bytes
        if (note.to === name) this.#say({ kind: 'pong', atMs: note.atMs }, from)
        return
      case 'pong':
        for (const meter of this.#meters) meter.onRoundTrip(performance.now() - note.atMs)
        return
      case 'figures':
        participant.figures = note.figures
        return
      case 'end':
        this.#tally.onEnd(from.name, note.sender, note.sent)
        participant.hasEnded = true
        return this.#advance()
      case 'checked':
        participant.checked = note
        return this.#advance()
    }
  }

  #start(names: readonly string[]): void {
    const { senders, rate, warmUp, seconds } = this.#settings
    const index = names.indexOf(this.#group.self.name)
    const others = names.toSpliced(index, 1)
    const pingTicks = Math.ceil(names.length / PINGS_PER_TICK)
    this.#phase = 'running'
    this.#names = names
    this.#listeners.onNotice?.(`warming up for ${warmUp} s; sending: ${names.slice(0, senders).join(', ')}`)
    let tickAtMs = performance.now()
    let ticks = 0
    let dueSeconds = 0
    const fromMs = tickAtMs + 1_000 * warmUp
    this.#timer = setInterval(() => {
      const atMs = performance.now()
      const elapsed = Math.min(seconds, (atMs - fromMs) / 1_000)
      this.#lateMs += Math.max(0, atMs - tickAtMs - TICK_MS - SLACK_MS)
      tickAtMs = atMs
      if (++ticks % pingTicks === 0) this.#ping(others[(ticks / pingTicks) % others.length])
      if (elapsed < dueSeconds) return
      dueSeconds = Math.min(seconds, Math.floor(elapsed) + 1)
      if (this.#meters.length === 0) return void this.#meters.push(this.#newMeter(), this.#newMeter())
      this.#listeners.onSecond?.(elapsed, this.#meters[1].read(this.#counts))
      this.#meters[1] = this.#newMeter()
      this.#publish()
      if (elapsed === seconds) this.#end(index)
    }, TICK_MS)
    if (index < senders) this.#stopLoad = sendLoad(this.#group, this.#tally, index, rate)
    this.#noteAbsences()
  }

  #ping(to: string): void {
    const { peers, members } = this.#settings
    const { bytesOut } = this.#group.stats()
    const bytes = (bytesOut - this.#bytesOut) / (peers ? members - 1 : 1)
    this.#bytesOut = bytesOut
    this.#say({ kind: 'ping', to, bytes, atMs: performance.now() })
  }

  get #counts(): LanCounts {
    const { sent, delivered } = this.#tally
    return { sent, delivered, bytesIn: this.#bytesIn, lateMs: this.#lateMs }
  }

  #newMeter(): LanMeter {
    return new LanMeter(this.#group, this.#counts)
  }

  #publish(): void {
    const figures = this.#meters[0].read(this.#counts)
    this.#known.get(this.#group.self.name)!.figures = figures
    this.#say({ kind: 'figures', figures })
  }

  #end(sender: number): void {
    this.#stop('ending')
    this.#say({ kind: 'end', sender, sent: this.#tally.sent })
    this.#timer = setTimeout(
      () => this.abort(new Error(`no result came from ${this.#awaited.join(', ')}`)),
      PATIENCE_MS,
    )
  }

  /** The members whose `end`, or afterwards whose `checked`, is outstanding. */
  get #awaited(): string[] {
    const field = this.#phase === 'ending' ? 'hasEnded' : 'checked'
    return this.#names.filter(name => this.#present.includes(name) && !this.#known.get(name)![field])
  }

  #advance(): void {
    if (this.#awaited.length > 0) return
    if (this.#phase === 'checked') this.#finish()
    if (this.#phase !== 'ending') return
    this.#phase = 'checked'
    this.#say({ kind: 'checked', digest: this.#tally.digest, fault: this.#tally.fault })
  }

  #stop(phase: 'ending' | 'over'): void {
    this.#phase = phase
    clearInterval(this.#timer)
    this.#stopLoad?.()
  }

  #finish(): void {
    this.#stop('over')
    const settings = this.#settings
    const members: LanMember[] = []
    const faults: string[] = []
    for (const [i, name] of this.#names.entries()) {
      const { address = '', figures, checked } = this.#known.get(name) ?? {}
      const { fault, digest } = (name === this.#group.self.name ? this.#tally : checked) ?? {}
      if (figures !== undefined) members.push({ ...figures, name, address, isSender: i < settings.senders })
      if (fault !== undefined) faults.push(`${name} got ${fault}`)
      else if (settings.order === 'total' && this.#partial.size === 0 && digest !== this.#tally.digest)
        faults.push(`${name} and ${this.#group.self.name} got the messages in different orders`)
    }
    const limit = this.#partial.size === 0 ? limitOf(settings, members) : null
    this.#resolve({ members, limit, partial: [...this.#partial], faults })
  }

  /** A note fails only if its sender or receiver drops out, which the result reports. */
  #say(note: LanNote, to?: Member): void {
    const text = JSON.stringify(note)
    const sending = to === undefined ? this.#group.send(text) : this.#group.tell(to, text)
    sending.catch(() => {})
  }
}
