import { setTimeout as delay } from 'node:timers/promises'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Order } from '../../../src/base/types.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import { type Line, ownGroup, traceOf } from '../../cli/pipe-process.js'
import { Lab, shareOneView } from './lab.js'
import type { Member } from './member.js'

export type Place = 'loopback' | 'namespaces'

export interface TroupeOptions {
  readonly place: Place
  /** Number of members at the beginning. */
  readonly size: number
  readonly lossPercent?: number
  /** Number of additional hosts for members that join later. */
  readonly guests?: number
  /** At all members together. Default: steady traffic that does not overload the machine. */
  readonly deliveriesPerSecond?: number
  readonly secret?: string
}

const DELIVERIES_PER_SECOND = 10_000
const TICK_MS = 20
const UNANSWERED_MAX = 200
/** One message in this many is larger than a packet. */
const LARGE_EVERY = 40
const LARGE = 'x'.repeat(4_000)
const SMALL = 'x'.repeat(60)
const POLL_MS = 5
const ORDERS: readonly Order[] = ['fifo', 'causal', 'total']
/** One message in this many is safe. Not a multiple of the number of orders, so that each order has safe messages. */
const SAFE_EVERY = 4

/** A group under steady traffic, in a lab. */
export class Troupe {
  readonly #lab = new Lab()
  readonly lives = this.#lab.lives
  readonly hosts: Lan | undefined
  readonly #options: TroupeOptions
  readonly #running = new Map<string, Member>()
  readonly #hostOf = new Map<string, number>()
  readonly #group = ownGroup()
  #isSending = false
  #sent = 0

  constructor(options: TroupeOptions) {
    const { place, size, lossPercent = 0, guests = 0 } = options
    this.#options = options
    this.hosts = place === 'namespaces' ? Lan.lossy(size + guests, lossPercent) : undefined
  }

  /** Starts all members at the same time. Resolves when they share one view. */
  async assemble(): Promise<void> {
    const { size } = this.#options
    for (let i = 0; i < size; i++) this.start(`m${i}`, ['--expect', String(size)])
    await this.inOneView()
  }

  start(name: string, more: readonly string[] = []): Member {
    const { lossPercent = 0, secret } = this.#options
    const [group, , , ...port] = this.#group
    const host = this.#hostOf.get(name) ?? this.#hostOf.size
    this.#hostOf.set(name, host)
    const at = this.hosts === undefined ? '127.0.0.1' : 'eth0'
    const seed = String(this.lives.length)
    // Between namespaces, the switch drops the packets instead.
    const faults = this.hosts === undefined && lossPercent > 0 ? ['--faults', `loss=${lossPercent / 100}`] : []
    const options = ['--interface', at, ...port, ...faults, '--seed', seed, ...more]
    const through = secret ? ['env', `TUTTI_SECRET=${secret}`] : []
    const member = this.#lab.member(this.hosts?.hosts[host] ?? { launcher: [] }, name, options, { group, through })
    this.#running.set(name, member)
    if (this.#isSending) this.#sendOn(member)
    return member
  }

  /** Name and port of the group. */
  get address(): { readonly group: string; readonly port: number } {
    return { group: this.#group[0], port: Number(this.#group.at(-1)) }
  }

  get running(): Member[] {
    return [...this.#running.values()]
  }

  member(name: string): Member {
    return this.#running.get(name)!
  }

  /** Names in order of seniority, in the newest view that a running member is in. */
  get seniority(): string[] {
    const views = this.running.map(({ view }) => view).filter(view => view !== undefined)
    const newest = views.reduce((a, b) => (b.id > a.id ? b : a))
    return newest.members.map(({ name }: Line) => name)
  }

  /** Kills these members at the same time. */
  crash(...names: string[]): void {
    for (const name of names) {
      this.member(name).kill('SIGKILL')
      this.#running.delete(name)
    }
  }

  /** Makes a member leave in order: by a command, or by a signal. */
  async dismiss(name: string, signal?: NodeJS.Signals): Promise<void> {
    const member = this.member(name)
    this.#running.delete(name)
    const code = await member.leave(signal)
    if (code !== 0) throw new Error(`${member.id} could not leave: ${member.stderr}`)
  }

  /** Drops all packets between the parts. */
  split(...parts: readonly (readonly string[])[]): void {
    this.#cut(
      parts.flatMap(part => {
        const others = parts.filter(other => other !== part).flat()
        return part.flatMap(a => others.map(b => [a, b] as const))
      }),
    )
  }

  #cut(ways: readonly (readonly [from: string, to: string])[]): void {
    const hostOf = (name: string) => this.hosts!.hosts[this.#hostOf.get(name)!]
    this.hosts!.block(ways.map(([from, to]) => [hostOf(from), hostOf(to)]))
  }

  /** Makes all members send, also those that join later. */
  send(): void {
    this.#isSending = true
    for (const member of this.running) this.#sendOn(member)
  }

  stopSending(): void {
    this.#isSending = false
  }

  /** Resolves when all running processes, and no others, are voters in the same view. */
  async inOneView(seconds = 30): Promise<void> {
    const names = () => this.running.map(({ name }) => name).join(' ')
    await this.until(`${names()} in one view`, () => this.#isOneView(), seconds)
  }

  /**
   * Sends a last message from each member in each order. Resolves when all members have delivered them, and so all earlier
   * messages too. An excluded member does not receive the last messages of its old view, so then they are sent again.
   */
  async allDeliverAll(seconds = 20): Promise<void> {
    await this.until('all sends answered', () => this.running.every(member => member.unanswered === 0), seconds)
    for (let before = Number.NaN; before !== this.exclusions;) {
      await this.inOneView()
      before = this.exclusions
      const last = this.#sendLast()
      const isDone = () => this.running.every(member => hasDelivered(member, last)) || this.exclusions !== before
      await this.until('all members deliver the last messages', isDone, seconds)
    }
  }

  /** Number of exclusions at all members. */
  get exclusions(): number {
    return this.lives.reduce((sum, member) => sum + member.of('excluded').length, 0)
  }

  /** The violations that the checkers find in the trace of all processes, as sentences. */
  async faults(): Promise<string[]> {
    for (const member of this.lives) if (!this.running.includes(member)) await member.ended
    return this.#lab.check(true)
  }

  trace(): TraceLine[] {
    return traceOf(this.lives)
  }

  async leave(): Promise<void> {
    const members = this.running
    const codes = await Promise.all(members.map(member => member.leave()))
    const failed = members.filter((_, i) => codes[i] !== 0)
    if (failed.length > 0) throw new Error(`could not leave: ${failed.map(({ id, stderr }) => `${id} ${stderr}`)}`)
  }

  /** Kills the running processes and removes the namespaces. */
  async remove(): Promise<void> {
    this.stopSending()
    this.#lab.remove()
    await Promise.all(this.lives.map(member => member.ended))
    this.hosts?.remove()
  }

  until(what: string, condition: () => boolean, seconds: number): Promise<void> {
    const holds = () => {
      if (condition()) return true
      const dead = this.running.find(member => member.hasEnded)
      if (dead !== undefined) throw new Error(`${dead.id} has ended: ${dead.stderr}${dead.state}`)
      return false
    }
    return this.#lab.until(what, holds, seconds, POLL_MS)
  }

  #sendLast(): string[] {
    return this.running.flatMap(member =>
      ORDERS.map(order => {
        const data = `${member.id} ${++this.#sent}, the last one in ${order} order`
        member.send(data, data, { order })
        return data
      }),
    )
  }

  #isOneView(): boolean {
    const votes = (member: Member) =>
      member.view.members.some(({ voter, incarnation }: Line) => voter && incarnation === incarnationOf(member))
    return shareOneView(this.running) && this.running.every(votes)
  }

  async #sendOn(member: Member): Promise<void> {
    while (this.#isSending && !member.hasEnded && this.#running.get(member.name) === member) {
      const size = this.#running.size
      const { deliveriesPerSecond = DELIVERIES_PER_SECOND } = this.#options
      const count = Math.ceil((deliveriesPerSecond * TICK_MS) / 1000 / (size * size))
      for (let i = 0; i < count && member.unanswered < UNANSWERED_MAX; i++) {
        const n = ++this.#sent
        const how = { order: ORDERS[n % ORDERS.length], safe: n % SAFE_EVERY === 0 }
        member.send(`${member.id} ${n} ${n % LARGE_EVERY === 0 ? LARGE : SMALL}`, String(n), how)
      }
      await delay(TICK_MS)
    }
  }
}

/** The current incarnation of a member. It has a new one after each exclusion. */
function incarnationOf(member: Member): string {
  return (member.of('excluded').at(-1) ?? member.of('ready')[0])?.incarnation
}

function hasDelivered(member: Member, messages: readonly string[]): boolean {
  const recent = member.of('message').slice(-1_000)
  const delivered = new Set(recent.map(({ data }) => data))
  return messages.every(data => delivered.has(data))
}
