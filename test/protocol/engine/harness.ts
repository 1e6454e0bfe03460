import type { Endpoint } from '../../../src/base/types.js'
import type { EngineConfig } from '../../../src/protocol/contract/config.js'
import { checkTrace } from '../../../src/sim/checkers/index.js'
import { CONTROL, kindOf } from '../../../src/wire/header.js'
import { type Datagram, Member } from './member.js'
import { Packet, packetsOf } from './packet.js'
import { type SentControl, traceOf } from './trace.js'

export { Member } from './member.js'
export type { Packet } from './packet.js'

export interface HarnessOptions {
  /** Incarnations, tags and random waits differ from seed to seed. */
  readonly seed?: number
  readonly config?: Partial<EngineConfig>
}

const PACKET_BYTES = 512
const ONCE: readonly number[] = [0]
const isOnce = ([lateMs, ...others]: readonly number[]): boolean => lateMs === 0 && others.length === 0

/**
 * The world in which tests drive engines: processes with one member each, on a network and a clock in the test's hand.
 *
 * Time passes in steps of a millisecond while the test calls `run` or `until`; steps without work for any process are
 * skipped. A datagram that is sent in one step arrives in the next. The same seed gives the same run.
 */
export class Harness {
  nowMs = 1_000
  /** By name; a later process of the same name has a prime: b, b'. */
  readonly members = new Map<string, Member>()
  /** Decides for every packet and receiver whether it is lost. */
  loses: (packet: Packet) => boolean = () => false
  /** When copies of a packet arrive, in milliseconds after the next step: [0, 400] is a late duplicate. */
  copies: (packet: Packet) => readonly number[] = () => ONCE
  /** Every packet to every receiver, the lost ones too. */
  readonly sent: Packet[] = []
  #plans: { readonly atMs: number; readonly act: () => void }[] = []
  readonly #controls: SentControl[] = []
  readonly #config: Partial<EngineConfig>
  #state: number
  #port = 5_000

  constructor({ seed = 1, config = {} }: HarnessOptions = {}) {
    this.#state = seed
    this.#config = config
  }

  /** Starts members; they look for the group by themselves. */
  start(...names: string[]): Member[] {
    return this.startWith({}, ...names)
  }

  /** The same, with a configuration that differs from the others'. */
  startWith(config: Partial<EngineConfig>, ...names: string[]): Member[] {
    return names.map(name => {
      const defaults = {
        group: 'test',
        name,
        endpoint: { address: `host-${name}`, port: ++this.#port },
        packetBytes: PACKET_BYTES,
        receiveBufferBytes: 65_536,
        checkBodies: false,
        messageBytesMax: 1_048_576,
        windowBytesMax: 16_384,
        rules: { failureTimeoutMs: 600, slowMs: 0, continues: false, logged: false },
        hasState: false,
        hasLog: false,
        timeOfDayMs: () => 0,
        random: () => this.random(),
      }
      const member = new Member({ ...defaults, ...this.#config, ...config } as EngineConfig, this.nowMs)
      let key = name
      while (this.members.has(key)) key += "'"
      this.members.set(key, member)
      return member
    })
  }

  /** Members of one settled group, all of them voters; the first is the coordinator. */
  group(...names: string[]): Member[] {
    const [founder] = this.start(names[0])
    this.until(() => founder.view === names[0])
    const members = [founder, ...this.start(...names.slice(1))]
    this.until(() => members.every(({ view }) => view === founder.view && view.split(' ').length === names.length))
    this.until(() => members.every(({ voters }) => voters === names.length))
    this.run(100)
    for (const member of members) member.log.length = 0
    this.sent.length = 0
    return members
  }

  /** 32 random bits. */
  random(): number {
    this.#state = (this.#state + 0x9e3779b9) >>> 0
    let word = Math.imul(this.#state ^ (this.#state >>> 16), 0x21f0aaad)
    word = Math.imul(word ^ (word >>> 15), 0x735a2d97)
    return (word ^ (word >>> 15)) >>> 0
  }

  /** Does something after so many milliseconds. */
  in(ms: number, act: () => void): void {
    this.#plans.push({ atMs: this.nowMs + ms, act })
  }

  run(ms: number): void {
    const endMs = this.nowMs + ms
    while (this.nowMs < endMs) this.#step(endMs)
  }

  /** Sends until flow control refuses, for a receiver that does not read. */
  closeWindow(sender: Member, to: Member | null = null): void {
    while (sender.fill(to) > 0) this.run(20)
  }

  /** Lets time pass until the condition holds; returns the milliseconds that this took. */
  until(isSo: () => boolean, limitMs = 20_000): number {
    const startMs = this.nowMs
    if (!this.comesTrue(isSo, limitMs)) throw new Error(`not so within ${limitMs} ms: ${this.summary}`)
    return this.nowMs - startMs
  }

  /** Lets time pass until the condition holds; returns false if it did not within `limitMs`. */
  comesTrue(isSo: () => boolean, limitMs: number): boolean {
    const endMs = this.nowMs + limitMs
    while (!isSo()) {
      if (this.nowMs >= endMs) return false
      this.#step(endMs)
    }
    return true
  }

  /** The member's process ends without notice; its host lives on. */
  crash(name: string): void {
    this.members.get(name)!.isClosed = true
  }

  /** Every promise that the run has broken. `isSettled`: nothing is on its way any more, and liveness counts too. */
  check(isSettled = false): string[] {
    const trace = traceOf(this.members, this.#controls)
    return checkTrace(trace, isSettled).map(({ checker, process, what }) => `${checker}: ${process} ${what}`)
  }

  get summary(): string {
    const stateOf = ({ isClosed, view, viewKey, voters }: Member) =>
      isClosed ? 'closed' : `${viewKey.slice(0, 8)} [${view}], ${voters} vote`
    return [...this.members].map(([key, member]) => `${key}: ${stateOf(member)}`).join('; ')
  }

  /** Goes to the next millisecond in which something is due, or to `endMs`. */
  #step(endMs: number): void {
    let atMs = endMs
    for (const plan of this.#plans) atMs = Math.min(atMs, plan.atMs)
    for (const member of this.members.values()) atMs = Math.min(atMs, member.dueAtMs)
    this.nowMs = Math.max(this.nowMs + 1, Math.ceil(atMs))
    const due = this.#plans.filter(({ atMs }) => atMs <= this.nowMs)
    if (due.length > 0) this.#plans = this.#plans.filter(({ atMs }) => atMs > this.nowMs)
    for (const { act } of due) act()
    for (const member of this.members.values()) member.turn(this.nowMs)
    for (const [name, member] of this.members) {
      for (const datagram of member.takeSent()) this.#transmit(name, member, datagram)
      for (const { to, bytes } of member.takeProbes()) this.#probe(name, member, to, bytes)
    }
  }

  #probe(from: string, sender: Member, to: Endpoint, bytes: Uint8Array): void {
    const isOpen = ({ engine, isClosed }: Member) => engine.self.endpoint.port === to.port && !isClosed
    if ([...this.members.values()].some(isOpen)) this.#transmit(from, sender, { to, bytes })
    else sender.refuse(to)
  }

  #transmit(from: string, sender: Member, { to, bytes }: Datagram): void {
    if (kindOf(bytes, 0) === CONTROL) this.#controls.push({ process: from, bytes })
    const contents = packetsOf(bytes)
    for (const [name, member] of this.members) {
      if (member === sender || (to !== null && to.port !== member.engine.self.endpoint.port)) continue
      const packets = contents.map(content => new Packet(from, name, content, to === null))
      this.sent.push(...packets)
      const fates = packets.map(packet => (this.loses(packet) ? [] : this.copies(packet)))
      const arrive = (part: Uint8Array, lateMs: number) =>
        member.arrive(part.slice(), sender.engine.self.endpoint, this.nowMs + 1 + lateMs)
      // A train that meets with no harm arrives as one.
      if (fates.every(isOnce)) arrive(bytes, 0)
      else for (const [i, fate] of fates.entries()) for (const lateMs of fate) arrive(packets[i].bytes, lateMs)
    }
  }
}
