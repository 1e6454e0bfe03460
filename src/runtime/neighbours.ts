import { messageOf, TuttiError } from '../base/errors.js'
import type { HostEntry, HostPort, Resident } from '../base/ports.js'
import { listed } from '../base/prose.js'
import type { ViewEvent } from '../base/types.js'
import type { EngineEvent } from '../protocol/contract/events.js'
import type { Keyring } from '../protocol/seal/keyring.js'
import { textOf } from '../wire/endpoints.js'
import type { AgreedView } from '../wire/view-codec.js'
import type { MemberContext } from './context.js'
import { hostEntryOf } from './host-entry.js'
import type { MemberPart } from './member-parts.js'
import type { OneHost } from './one-host.js'
import type { CheckedOptions } from './options.js'

const POLL_MS = 200

/** Whether a member has strict state from its start, and so must not finish its `join` while it awaits neighbours. */
export const holdsData = ({ state, log }: CheckedOptions): boolean => state !== undefined || log !== undefined

export interface NeighbourListener {
  /** Called in a later turn, when a wait has ended. */
  onCurrent(): void
  /** The register cannot be used, so this member must not go on. */
  onError(error: TuttiError): void
}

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
  readonly #listener: NeighbourListener
  #keyring: Keyring | undefined
  #view: AgreedView | undefined
  /**
   * - `unregistered`: this member holds no strict state.
   * - `doubtful`: a process outside its view may have committed something that the group does not know of.
   * - `current`: none can have.
   */
  #standing: 'unregistered' | 'doubtful' | 'current' = 'unregistered'
  #absent: readonly Resident[] = []
  /** The search that is under way, with its result once that has come. */
  #search: { residents?: readonly Resident[] } | undefined

  constructor(context: MemberContext, oneHost: OneHost, host: HostPort | undefined, listener: NeighbourListener) {
    this.#context = context
    this.#oneHost = oneHost
    this.#host = host
    this.#listener = listener
    this.#keyring = context.options.keyring
  }

  /** Whether this member must neither open nor change strict state now. */
  get areAwaited(): boolean {
    return this.#standing === 'doubtful'
  }

  /** Why this member waits for its neighbours. Undefined if it does not. */
  get remedy(): string | undefined {
    if (!this.areAwaited || this.#absent.length === 0) return undefined
    const processes = [...new Set(this.#absent.map(({ description }) => description))]
    return (
      `on this host, ${listed(processes)} has data of this group, and has not joined. It may be stopped, ` +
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
    this.#search = undefined
  }

  /** This member's group has a neighbour that has already waited, or an operator has ended the wait. */
  onVouched(): void {
    if (!this.areAwaited) return
    this.#standing = 'current'
    this.#search = undefined
    this.#end()
  }

  rekey(keyring: Keyring): void {
    this.#keyring = keyring
    this.#updateEntry()
  }

  close(): void {
    this.#standing = 'unregistered'
    this.#host?.leave()
  }

  /** Judges the result of a search, or begins one. Returns whether a doubt has ended. */
  #look(): boolean {
    const { driver, engine, latestView, waits } = this.#context
    if (!this.areAwaited) return false
    const residents = this.#oneHost.isUnsized && this.#host !== undefined ? this.#search?.residents : []
    // A result is judged at once or never, because the register may have changed by the next view.
    if (residents !== undefined) this.#search = undefined
    if (latestView === null || latestView.tag !== this.#view?.tag) return false
    if (residents === undefined) {
      this.#beginSearch()
      return false
    }
    const members = [engine.self, ...latestView.members.filter(member => this.#oneHost.isLocal(member))]
    // Behind an address translator, the view has another address than the register.
    const present = new Set(
      members.flatMap(({ endpoint }) => [endpoint, { ...engine.self.endpoint, port: endpoint.port }]).map(textOf),
    )
    this.#absent = residents.filter(({ endpoint }) => endpoint === undefined || !present.has(textOf(endpoint)))
    if (this.#absent.length === 0) this.#standing = 'current'
    else {
      driver.schedule(POLL_MS, this.#poll)
      waits.begin()
    }
    return !this.areAwaited
  }

  #beginSearch(): void {
    if (this.#search !== undefined) return
    const search: { residents?: readonly Resident[] } = {}
    this.#search = search
    const onFound = (residents: readonly Resident[]): void => {
      if (this.#search !== search || !this.areAwaited) return
      search.residents = residents
      this.#context.driver.after(0, this.#poll)
    }
    this.#host!.search(this.#entry(), onFound, this.#onError)
  }

  readonly #poll = (): void => {
    if (this.#look()) this.#listener.onCurrent()
  }

  #end(): void {
    this.#context.driver.schedule(0, this.#listener.onCurrent)
  }

  /** The address and the port change when this member moves. */
  #updateEntry(): void {
    if (this.#standing !== 'unregistered') this.#host?.enter(this.#entry(), this.#onError)
  }

  #entry(): HostEntry {
    return hostEntryOf(this.#context, this.#keyring, endpoint => this.#oneHost.isLocal({ endpoint }))
  }

  readonly #onError = (cause: Error): void => {
    if (this.#standing === 'unregistered' || !this.#oneHost.isUnsized) return
    const problem =
      `this member cannot use the local sockets through which the processes on a host find each other's data (${messageOf(cause)}). ` +
      'Beside a stopped process, a write could be lost. Choose the processes that vote, and pass their number as ' +
      '`servers` (--servers). To accept that risk instead, pass quorumMin: 1 (--quorum-min 1)'
    this.#listener.onError(new TuttiError('ERR_TUTTI_NETWORK', problem, { cause }))
  }
}
