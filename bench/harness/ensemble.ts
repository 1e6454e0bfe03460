import { setTimeout as sleep } from 'node:timers/promises'
import { Forked } from './forked.js'
import type { FailoverReport, FailoverSettings } from './settings.js'

type View = Extract<FailoverReport, { kind: 'view' }>

const POLL_MS = 5
const WAIT_MS_MAX = 30_000

/** A member process of the failover benchmark, with its reports. */
class MemberProcess {
  readonly name: string
  readonly process: Forked<FailoverReport>
  readonly views: View[] = []
  isIdle = false
  exclusions = 0
  gapMs: number | undefined

  constructor(settings: FailoverSettings) {
    this.name = settings.name
    this.process = new Forked('failover-member.js', settings)
    this.process.listen(report => {
      if (report.kind === 'view') this.views.push(report)
      else if (report.kind === 'gap') this.gapMs = report.ms
      else if (report.kind === 'excluded') this.exclusions++
      else this.isIdle = true
    })
  }
}

/** The member processes of one run of the failover benchmark. */
export class Ensemble {
  readonly #settings: Omit<FailoverSettings, 'name' | 'expect'>
  readonly #members = new Map<string, MemberProcess>()
  #named = 0

  constructor(settings: Omit<FailoverSettings, 'name' | 'expect'>) {
    this.#settings = settings
  }

  /** The clock of the views' `atMs`. */
  get nowMs(): number {
    return Number(process.hrtime.bigint()) / 1e6
  }

  get names(): string[] {
    return [...this.#members.keys()]
  }

  /** Names of the members, the oldest member first. */
  get seniority(): readonly string[] {
    return [...this.#members.values()][0].views.at(-1)!.names
  }

  /** Number of exclusions that running members reported. */
  get exclusions(): number {
    return [...this.#members.values()].reduce((sum, member) => sum + member.exclusions, 0)
  }

  /** Starts processes and returns their names. They join later, on `join`. */
  async start(count: number, expect: number): Promise<string[]> {
    const names = Array.from({ length: count }, () => `member-${this.#named++}`)
    for (const name of names) this.#members.set(name, new MemberProcess({ ...this.#settings, name, expect }))
    await this.#until('have started', () => names.every(name => this.#members.get(name)!.isIdle))
    return names
  }

  join(names: readonly string[]): void {
    for (const name of names) this.#members.get(name)!.process.tell('join')
  }

  signal(name: string, signal: NodeJS.Signals): void {
    this.#members.get(name)!.process.signal(signal)
  }

  /** Ends a process and forgets it. */
  async drop(name: string): Promise<void> {
    const member = this.#members.get(name)!
    this.#members.delete(name)
    await member.process.stop()
  }

  /**
   * Waits until all of `observers` have a view that consists of `names`, and returns when the last of them had it.
   *
   * @param asVoters  count only views in which all members are voters
   * @param fromMs  ignore earlier views
   */
  async lastIn(
    observers: readonly string[],
    names: readonly string[],
    asVoters: boolean,
    fromMs: number,
  ): Promise<number> {
    const wanted = [...names].sort().join(' ')
    const isWanted = ({ atMs, names, areAllVoters }: View) =>
      atMs >= fromMs && [...names].sort().join(' ') === wanted && (areAllVoters || !asVoters)
    const first = (name: string) => this.#members.get(name)!.views.find(isWanted)
    await this.#until(`have the view of ${wanted}`, () => observers.every(name => first(name) !== undefined))
    return Math.max(...observers.map(name => first(name)!.atMs))
  }

  /** Number of views that `name` has reported. */
  viewsOf(name: string): number {
    return this.#members.get(name)!.views.length
  }

  /** Longest time between two deliveries at any of `names` since the previous call. */
  async longestGapMs(names: readonly string[]): Promise<number> {
    const members = names.map(name => this.#members.get(name)!)
    for (const member of members) {
      member.gapMs = undefined
      member.process.tell('gap')
    }
    await this.#until('have answered', () => members.every(({ gapMs }) => gapMs !== undefined))
    return Math.max(...members.map(({ gapMs }) => gapMs!))
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#members.values()].map(member => member.process.stop()))
  }

  async #until(what: string, condition: () => boolean): Promise<void> {
    const endMs = this.nowMs + WAIT_MS_MAX
    while (!condition()) {
      const failed = [...this.#members.values()].find(member => member.process.hasFailed)
      if (failed !== undefined) throw new Error(`${failed.name} of the benchmark has failed; its output is above`)
      if (this.nowMs > endMs) throw new Error(`not all members of the benchmark ${what} after ${WAIT_MS_MAX / 1000} s`)
      await sleep(POLL_MS)
    }
  }
}
