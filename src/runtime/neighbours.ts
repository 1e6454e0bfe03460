import { hash } from 'node:crypto'
import { messageOf, TuttiError } from '../base/errors.js'
import type { HostPort, Resident } from '../base/ports.js'
import { listed } from '../base/prose.js'
import type { ViewEvent } from '../base/types.js'
import type { EngineEvent } from '../protocol/contract/events.js'
import type { Keyring } from '../protocol/seal/keyring.js'
import { textOf } from '../wire/endpoints.js'
import type { AgreedView } from '../wire/view-codec.js'
import type { MemberContext } from './context.js'
import type { MemberPart } from './member-parts.js'
import type { OneHost } from './one-host.js'
import type { CheckedOptions } from './options.js'

const POLL_MS = 200
const KEY_DIGITS = 24

/** Whether a member has strict state from its start, and so must not finish its `join` while it awaits neighbours. */
export const holdsData = ({ state, log }: CheckedOptions): boolean => state !== undefined || log !== undefined

/**
 * The other processes on this host that hold strict state of a group without a size. A stopped process answers nothing,
 * but may have the only copy: 1. b is at a breakpoint. 2. a restarts, founds a group, and writes. 3. b returns.
 *
 * So a member registers with its host before it uses strict state. It then waits until each registered process is in
 * its view or has ended, or until it meets a neighbour that has already waited. Of two processes, the one that
 * registers later sees the other, so they cannot both commit alone.
 */
export class Neighbours implements MemberPart {
  readonly #context: MemberContext
  readonly #oneHost: OneHost
  readonly #host: HostPort | undefined
  readonly #onCurrent: () => void
  #keyring: Keyring | undefined
  #view: AgreedView | undefined
  /**
   * - `unregistered`: this member holds no strict state.
   * - `doubtful`: a process outside its view may have committed something that the group does not know of.
   * - `current`: none can have.
   */
  #standing: 'unregistered' | 'doubtful' | 'current' = 'unregistered'
  #absent: readonly Resident[] = []

  /** @param onCurrent  called in a later turn, when a wait has ended */
  constructor(context: MemberContext, oneHost: OneHost, host: HostPort | undefined, onCurrent: () => void) {
    this.#context = context
    this.#oneHost = oneHost
    this.#host = host
    this.#onCurrent = onCurrent
    this.#keyring = context.options.keyring
  }

  /** Whether this member must neither open nor change strict state now. */
  get areAwaited(): boolean {
    return this.#standing === 'doubtful'
  }

  /** Why this member waits for its neighbours. Undefined if it does not. */
  get remedy(): string | undefined {
    if (!this.areAwaited || this.#absent.length === 0) return undefined
    const processes = this.#absent.map(({ pid, endpoint }) => `${pid} (UDP port ${endpoint.port})`)
    return (
      `on this host, the process ${listed(processes)} has data of this group, and has not joined. It may be stopped, ` +
      'as at a breakpoint. Let it run again, or end it to give up its data'
    )
  }

  /** This member is about to hold strict state. */
  register(): void {
    if (this.#standing !== 'unregistered' || !this.#oneHost.isUnsized) return
    this.#standing = 'doubtful'
    this.#updateEntry()
    this.#look()
  }

  /** Must be called after `OneHost.onView`. */
  onView(event: ViewEvent): void {
    const { agreed, index = 0 } = event
    this.#view = agreed
    this.#updateEntry()
    const self = agreed.members[this.#context.rank]
    const hasHolder = agreed.members.some(peer => peer !== self && peer.state === 'held' && this.#oneHost.isLocal(peer))
    // Logs with messages continue only by a quorum. Without logs, `confirmed` shows that the holders are in doubt too.
    if (agreed.logged ? index > 0 : hasHolder && agreed.confirmed === undefined) this.onVouched()
    else if (this.#look()) this.#end()
  }

  onEvent(event: EngineEvent): void {
    // Whoever re-forms the group gives up the missing members.
    if (event.type === 'stale' && event.as === 're-former') this.onVouched()
  }

  onStintEnded(isStale: boolean): void {
    if (!isStale) return
    if (this.#standing === 'current') this.#standing = 'doubtful'
    this.#absent = []
  }

  /** This member's group has a neighbour that has already waited, or an operator has ended the wait. */
  onVouched(): void {
    if (!this.areAwaited) return
    this.#standing = 'current'
    this.#end()
  }

  rekey(keyring: Keyring): void {
    this.#keyring = keyring
    this.#updateEntry()
  }

  close(): void {
    this.#standing = 'unregistered'
    this.#host?.register([], this.#context.engine.self.endpoint, this.#onError)
  }

  /** Returns whether a doubt has ended. */
  #look(): boolean {
    const { driver, engine, latestView, waits } = this.#context
    if (!this.areAwaited || latestView === null || latestView.tag !== this.#view?.tag) return false
    const members = [engine.self, ...latestView.members.filter(member => this.#oneHost.isLocal(member))]
    // Behind an address translator, the view has another address than the register.
    const present = new Set(
      members.flatMap(({ endpoint }) => [endpoint, { ...engine.self.endpoint, port: endpoint.port }]).map(textOf),
    )
    const residents = this.#oneHost.isUnsized ? (this.#host?.residents(this.#keys()) ?? []) : []
    const byEndpoint = new Map(residents.map(each => [textOf(each.endpoint), each]))
    this.#absent = [...byEndpoint].flatMap(([text, resident]) => (present.has(text) ? [] : resident))
    if (this.#absent.length === 0) this.#standing = 'current'
    else {
      driver.schedule(POLL_MS, this.#poll)
      waits.begin()
    }
    return !this.areAwaited
  }

  readonly #poll = (): void => {
    if (this.#look()) this.#onCurrent()
  }

  #end(): void {
    this.#context.driver.schedule(0, this.#onCurrent)
  }

  /** The address and the port change when this member moves. */
  #updateEntry(): void {
    if (this.#standing !== 'unregistered')
      this.#host?.register(this.#keys(), this.#context.engine.self.endpoint, this.#onError)
  }

  /** Processes that can form one group have a key in common. */
  #keys(): string[] {
    const { options, engine, driver } = this.#context
    const { group, address, peers } = options
    // A stopped process does not follow a change of the host's address, but its options would lead it to the new one.
    const places = [engine.self.endpoint.address, [options.interface, peers]]
    const localPeers = (driver.peerContacts ?? []).filter(peer => this.#oneHost.isLocal(peer))
    const ports = [...new Set([options.port, ...localPeers.map(({ endpoint }) => endpoint.port)])]
    const secrets = this.#keyring?.secrets.map(({ hostKey }) => hostKey) ?? []
    if (this.#keyring === undefined || this.#keyring.plaintext !== undefined) secrets.push('')
    return places
      .flatMap(place => ports.flatMap(port => secrets.map(secret => [place, port, secret])))
      .map(key => hash('sha256', JSON.stringify([group, address, peers !== undefined, key])).slice(0, KEY_DIGITS))
  }

  readonly #onError = (cause: Error): void => {
    const problem = `this member could not register with its host, so a new process would not wait for it: ${messageOf(cause)}`
    this.#context.reporter.alert(new TuttiError('ERR_TUTTI_NETWORK', problem, { cause }))
  }
}
