import type { Group } from '../../group/group.js'
import { type ByzantineFrame, STATUS } from '../../protocol/byzantine/messages.js'
import { FrameReader } from '../../protocol/byzantine/transport/packets.js'
import { CONTROL, kindOf } from '../../wire/header.js'
import type { Violation } from '../checkers/index.js'
import type { TraceLine } from '../trace.js'
import { checkByzantine, type Delivered, type HonestLife } from './checkers.js'

/** What one process of a Byzantine group has sent and delivered. */
export class AuditedLife implements HonestLife {
  readonly process: string
  readonly name: string
  readonly group: string
  readonly sent: string[] = []
  readonly delivered: Delivered[] = []
  readonly states: { at: string; state: string }[] = []
  readonly views: { id: number; members: string[] }[] = []
  readonly bases = new Map<number, number>()
  readonly frames: ByzantineFrame[] = []
  readonly accused: string[] = []
  position: number | undefined
  isAlive = true
  hasRecord: boolean | undefined
  readonly hasLog: boolean
  #joined: Group | undefined
  readonly #open = new Set<unknown>()
  readonly #reader = new FrameReader()

  constructor(process: string, name: string, group: string, hasLog: boolean) {
    this.hasLog = hasLog
    this.process = process
    this.name = name
    this.group = group
  }

  /** Undefined until the member has joined. */
  get view(): Group['view'] | undefined {
    return this.#joined?.view
  }

  get unanswered(): number {
    return this.#open.size
  }

  onJoined(group: Group): void {
    this.#joined = group
    group.on('faulty', ({ member }) => this.accused.push(member.name))
  }

  onTransmitted(bytes: Uint8Array): void {
    const frame = kindOf(bytes, 0) === CONTROL ? this.#reader.read(bytes, 0) : null
    if (frame?.proposal || frame?.vote || frame?.change) this.frames.push(frame)
    const status = frame?.status && STATUS.decode(frame.status.status)
    if (!status) return
    this.hasRecord ??= status.isVoter
    if (status.epoch) this.bases.set(status.epoch.number + 1, status.epoch.base)
  }

  record(line: TraceLine): void {
    if ('op' in line) {
      if (line.op !== 'send') return
      this.sent.push(JSON.stringify(line.data))
      if (line.id !== undefined) this.#open.add(line.id)
    } else if (line.event === 'message') {
      this.delivered.push({
        index: line.index!,
        from: line.from,
        incarnation: line.incarnation,
        view: line.view,
        data: JSON.stringify(line.data),
        after: this.position,
        atMs: line.t,
      })
      this.position = line.index
    } else if (line.event === 'sent' || line.event === 'error') this.#open.delete(line.id)
    else if (line.event === 'view')
      this.views.push({ id: line.id, members: line.members.map(each => each.incarnation) })
    else if (line.event === 'excluded') this.position = undefined
    else if (line.event === 'state') this.states.push(line)
    else if (line.event === 'crashed' || line.event === 'left') this.isAlive = false
  }
}

/** Judges the Byzantine groups of a simulation. Their guarantees hold for the honest members alone. */
export class Auditor {
  /** The record of each process. */
  readonly lives = new Map<string, AuditedLife>()
  readonly faulty = new Set<string>()

  add(process: string, name: string, group: string, hasLog: boolean): AuditedLife {
    const life = new AuditedLife(process, name, group, hasLog)
    this.lives.set(process, life)
    return life
  }

  check(isHealed: boolean): Violation[] {
    const { faulty } = this
    const lineages = new Map<string, AuditedLife[]>()
    const latest = new Map<string, string | undefined>()
    for (const life of this.lives.values()) {
      // A process may vote, and crash before it has joined.
      latest.set(life.group, life.view?.lineage ?? latest.get(life.group))
      const key = `${life.group} ${latest.get(life.group)}`
      lineages.set(key, [...(lineages.get(key) ?? []), life])
    }
    return [...lineages.values()].flatMap(all => {
      const lives = all.filter(({ name }) => !faulty.has(name))
      const running = lives.filter(({ isAlive, view }) => isAlive && view !== undefined)
      const mustProgress = isHealed && running.some(({ view }) => 3 * running.length > 2 * view!.members.length)
      return checkByzantine({ lives, faulty, mustProgress })
    })
  }
}
