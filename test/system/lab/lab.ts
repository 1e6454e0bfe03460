import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Lan, type LanOptions } from '../../../bench/harness/namespaces/lan.js'
import { forget, removeAtEnd, runAll } from '../../../bench/harness/namespaces/teardown.js'
import { checkTrace } from '../../../src/sim/checkers/index.js'
import { traceOf } from '../../cli/pipe-process.js'
import { Host } from './host.js'
import { Member, type MemberOptions, PATIENCE_SECONDS } from './member.js'

const ORDERS = ['fifo', 'causal', 'total']
const POLL_MS = 50
/** The checkers take seconds for more events, and other scenarios in this process would stand still meanwhile. */
const TRACE_EVENTS_MAX = 10_000

/** The hosts, switches and member processes of one scenario. */
export class Lab {
  /** For the files of this lab. */
  readonly folder = mkdtempSync(join(tmpdir(), 'tutti-field-'))
  readonly #hosts: Host[] = []
  /** All processes, including those that have ended. */
  readonly lives: Member[] = []
  /** Whether all members are `tutti pipe`. Other programs write no complete trace. */
  #isTraced = true
  readonly #cleanups: (() => void)[] = []
  #isRemoved = false

  constructor() {
    removeAtEnd(this)
  }

  /** A host without a network, except loopback. */
  host(name: string): Host {
    // A scenario that has run out of time may still go on.
    if (this.#isRemoved) throw new Error('this lab is removed')
    const host = new Host(name, this.folder)
    this.#hosts.push(host)
    return host
  }

  lan(size: number, options: LanOptions = {}): Lan<Host> {
    const hosts = Array.from({ length: size }, (_, i) => this.host(`lan-${i + 1}`))
    return new Lan(this.host('switch'), hosts, options)
  }

  /** Starts `tutti pipe` on a host. */
  member(
    host: Pick<Host, 'launcher'>,
    name: string,
    args: readonly string[] = [],
    options: MemberOptions = {},
  ): Member {
    const life = this.lives.filter(earlier => earlier.name === name).length + 1
    const member = Member.pipe(host, name, args, options, life === 1 ? name : `${name} (${life})`)
    this.lives.push(member)
    return member
  }

  /** Starts a member with the default name, which the host's name and the process determine. */
  unnamed(host: Host, label: string, through: readonly string[] = []): Member {
    return this.#keep(Member.unnamed(host, label, through))
  }

  /** Starts one member on each host: x, y, z and so on. */
  members(hosts: readonly Host[], args: readonly string[] = []): Member[] {
    return hosts.map((host, i) => this.member(host, 'xyzuvw'[i], args))
  }

  /** Starts a program of the folder `programs`, with the options as its argument. */
  program(host: Host, name: string, file: string, options: object = {}, through: readonly string[] = []): Member {
    return this.#keep(Member.program(host, name, file, options, through))
  }

  command(host: Host, name: string, ...command: string[]): Member {
    return this.#keep(Member.command(host, name, command))
  }

  /** Resolves when all these members, and no others, share one view. */
  async inOneView(members: readonly Member[]): Promise<void> {
    await this.until(`${members.map(({ name }) => name)} in one view`, () => {
      const ended = members.find(({ hasEnded }) => hasEnded)
      if (ended !== undefined) throw new Error(`${ended.name} has ended: ${ended.stderr}`)
      return shareOneView(members)
    })
  }

  /** Waits for a state that has no event: that of several members, or of a switch. */
  async until(what: string, condition: () => boolean, seconds = PATIENCE_SECONDS, pollMs = POLL_MS): Promise<void> {
    for (const endMs = performance.now() + seconds * 1000; !condition(); await delay(pollMs)) {
      if (performance.now() > endMs) throw new Error(`not within ${seconds} s: ${what}; ${this.state}`)
    }
  }

  /** Makes the members send in turn. Returns a function that stops them and returns the number of messages. */
  sendEvery(ms: number, members: readonly Member[]): () => number {
    const startMs = performance.now()
    let sent = 0
    const sendOne = (member: Member) =>
      member.command({ op: 'send', data: `${member.name} ${++sent}`, order: ORDERS[sent % ORDERS.length], safe: true })
    const timer = setInterval(() => {
      // Timers are late on a busy machine.
      while (sent * ms < performance.now() - startMs) sendOne(members[sent % members.length])
    }, ms)
    this.atEnd(() => clearInterval(timer))
    return () => {
      clearInterval(timer)
      return sent
    }
  }

  /** Fails if one of the members gets another view within this time. */
  async keepView(members: readonly Member[], seconds: number): Promise<void> {
    const views = members.map(({ view }) => view)
    await delay(seconds * 1000)
    const changed = members.find(({ view }, i) => view !== views[i])
    if (changed !== undefined) throw new Error(`the view of ${changed.name} changed without a reason: ${changed.state}`)
  }

  expectNoExclusion(members: readonly Member[]): void {
    const excluded = members.find(member => member.of('excluded').length > 0)
    if (excluded !== undefined) throw new Error(`the group excluded ${excluded.name}: ${excluded.state}`)
  }

  /** The promises of tutti that the trace of all members shows to be broken. */
  get violations(): string[] {
    const events = this.lives.reduce((sum, { trace }) => sum + trace.length, 0)
    return this.#isTraced && events <= TRACE_EVENTS_MAX ? this.check(false) : []
  }

  /** Runs the checkers, whatever that takes. @param isSettled  see `checkTrace` */
  check(isSettled: boolean): string[] {
    return checkTrace(traceOf(this.lives), isSettled).map(
      ({ checker, process, what }) => `${checker}: ${process} ${what}`,
    )
  }

  /** One line for each member. */
  get state(): string {
    return this.lives.map(({ state }) => state).join('\n')
  }

  /** Registers an action that undoes a change outside the namespaces. It runs while the processes still live. */
  atEnd(cleanup: () => void): void {
    this.#cleanups.push(cleanup)
  }

  /** Ends the processes of this lab, and removes its hosts and files. */
  remove(): void {
    this.#isRemoved = true
    forget(this)
    runAll('the lab is not removed completely', [
      ...this.#cleanups,
      ...this.lives.map(member => () => member.hasEnded || member.kill('SIGKILL')),
      ...this.#hosts.map(host => () => host.remove()),
      () => rmSync(this.folder, { recursive: true, force: true }),
    ])
  }

  #keep(member: Member): Member {
    this.lives.push(member)
    this.#isTraced = false
    return member
  }
}

export function shareOneView(members: readonly Member[]): boolean {
  const first = members[0].view
  return members.every(
    ({ view, names }) => names.length === members.length && view?.lineage === first?.lineage && view?.id === first?.id,
  )
}
