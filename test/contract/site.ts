import { json } from 'node:stream/consumers'
import type { Group, JoinOptions } from 'tutti'
import { Simulation } from 'tutti/sim'
import type { CrashOptions } from '../../src/sim/simulation.js'
import { ScriptedMemory } from '../setup/memory.js'
import type { Form } from './forms.js'

export const SAFE = { order: 'total', safe: true } as const
/** Longer than any form needs to exclude a member and go on. */
export const OUTAGE_MS = 6_000

/**
 * A simulated deployment in one form. The host `a` runs the application a, and with `tutti serve` also the server A.
 * Like the README's first example, the applications have no logger and listen only to messages.
 */
export class Site extends Simulation {
  readonly form: Form
  /** By name: the applications whose `join` has resolved. */
  readonly groups: Record<string, Group> = {}
  /** By name: the messages that the application has. They are its `state`, if it has one. */
  readonly texts: Record<string, string[]> = {}
  /** The messages of `keepSending` and `confirm` whose sends have resolved. */
  readonly confirmed: string[] = []
  readonly memory: Record<string, ScriptedMemory> = {}
  #options: JoinOptions & { hasState?: boolean } = {}

  constructor(form: Form, seed: number) {
    super({ seed })
    this.form = form
    if (form.isOneHost) for (const name of form.apps.slice(1)) this.shareAddress(name, 'a')
  }

  get all(): Group[] {
    return [...this.form.apps].flatMap(name => this.groups[name] ?? [])
  }

  /** Starts all hosts, `a` first. @param options  for the applications, also after a restart */
  async open(options: JoinOptions & { hasState?: boolean } = {}): Promise<Group[]> {
    this.#options = options
    const others = this.sleep(400).then(() => this.boot(this.form.apps.slice(1)))
    await this.until(Promise.all([this.boot('a'), others]))
    await this.untilWhole()
    return this.all
  }

  /** Starts the processes of these hosts, and lets no time pass. */
  async boot(hosts: string): Promise<void> {
    await Promise.all(this.on(hosts).map(name => this.#run(name)))
  }

  kill(hosts: string, options?: CrashOptions): void {
    for (const name of this.on(hosts)) {
      this.crash(name, options)
      delete this.groups[name]
    }
  }

  /** The processes on these hosts. */
  on(hosts: string): string[] {
    return [...hosts, ...(this.form.dedicated ? hosts.toUpperCase() : '')]
  }

  /** The process on that host that votes. */
  serverOn(host: string): string {
    return this.on(host).at(-1)!
  }

  /** Heals the network, and lets time pass until all processes work in one view. */
  async untilWhole(): Promise<void> {
    this.heal()
    const { length } = this.on(this.form.apps)
    const isIn = (group: Group | undefined) =>
      group?.hasQuorum && group.view.members.length === length && group.view.id === this.groups.a.view.id
    await this.runUntil(() => [...this.form.apps].every(name => isIn(this.groups[name])))
    await this.run(300)
  }

  /** Does something in each running application at once. */
  each<T>(act: (group: Group, i: number) => Promise<T>): Promise<T[]> {
    return this.until(Promise.all(this.all.map(act)))
  }

  /** Whether the call resolves within `OUTAGE_MS`. */
  async resolves(call: Promise<unknown>): Promise<boolean> {
    return this.until(Promise.race([call.then(() => true), this.sleep(OUTAGE_MS).then(() => false)]))
  }

  /** Sends a safe message. One that is rejected for an exclusion or an unknown fate is not `confirmed`. */
  async confirm(name: string, text: string, options: object = SAFE): Promise<void> {
    try {
      await this.groups[name].send(text, options)
      this.confirmed.push(text)
    } catch (error) {
      if (!/FATE_UNKNOWN|EXCLUDED/.test(error.code)) throw error
    }
  }

  /** Each of these applications sends ten messages a second. Returns a function that ends this. */
  keepSending(names: string, options: object = SAFE): () => Promise<void> {
    let isSending = true
    const loops = [...names].map(async name => {
      for (let i = 0; isSending && name in this.groups; i++)
        await Promise.all([this.confirm(name, `${name}${i}`, options), this.sleep(100)])
    })
    return async () => {
      isSending = false
      await this.until(Promise.all(loops))
      await this.run(1_000)
    }
  }

  /** Whether these applications have every confirmed message. */
  haveConfirmed(names = this.form.apps): boolean {
    return [...names].every(name => this.confirmed.every(text => this.texts[name].includes(text)))
  }

  async #run(name: string): Promise<void> {
    const isApp = !this.form.dedicated?.includes(name)
    const { hasState, ...own } = isApp ? this.#options : {}
    const texts: string[] = []
    const state = {
      snapshot: () => JSON.stringify(texts),
      restore: async (chunks: AsyncIterable<Buffer>) => void texts.splice(0, Infinity, ...(await json(chunks))),
    }
    const options = { name, ...this.form.optionsOf(name), ...own, ...(hasState && { state }) }
    this.texts[name] = texts
    this.memory[name] = new ScriptedMemory()
    const group = await this.launch(name, 'orders', options, this.memory[name].open)
    if (!isApp) return
    group.on('message', message => texts.push(message.text()))
    this.groups[name] = group
  }
}
