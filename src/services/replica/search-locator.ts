import { isGone } from '../../base/errors.js'
import { listed } from '../../base/prose.js'
import type { Member } from '../../base/types.js'
import { CONTROL } from '../../runtime/traffic.js'
import { pack } from '../msgpack/index.js'
import type { Copy } from './copy.js'
import { type LocalStates, type Locator, needsLog, type StateBlocker } from './locator.js'
import type { ToAll } from './messages.js'
import { lendSnapshot } from './snapshots/borrowed-snapshots.js'
import { type Version, versionAt } from './version.js'

interface Search {
  readonly copy: Copy
  readonly id: number
  /** The search's index in the total order. Null until it is delivered. */
  place: number | null
  /** The members that have to answer. */
  asked: readonly Member[]
  /**
   * By incarnation: the place of that member's own search, or null if this member comes first. An answer can overtake
   * the search.
   */
  readonly answers: Map<string, number | null>
  /** Incarnations of the members that searched after this one. */
  readonly later: Set<string>
  /** A member that was asked has left, and may have given the state to members that were not. */
  isOutdated: boolean
  phase: 'asking' | 'loading' | 'needs log'
}

/**
 * The protocol of release 0.1, for views with members of it. A member without the state sends a search in total order,
 * and every other member answers. It fetches the state from a member that has it, or that searched earlier. If there is
 * none, it begins with its own copy, its log or the initial state.
 */
export class SearchLocator implements Locator {
  readonly #states: LocalStates
  readonly #searches = new Map<string, Search>()
  /** By name: the members that wait until this one has the state. */
  readonly #fetches = new Map<string, { readonly by: string; readonly id: number }[]>()

  constructor(states: LocalStates) {
    this.#states = states
  }

  reconcile(name: string): void {
    const copy = this.#states.copy(name)
    if (copy?.isCurrent === false) {
      const search = this.#searches.get(name)
      if (!copy.isLoading && (search?.copy !== copy || search.phase === 'loading')) this.#search(copy)
      return
    }
    const fetches = this.#fetches.get(name) ?? []
    this.#searches.delete(name)
    this.#fetches.delete(name)
    for (const { by, id } of fetches) if (!lendSnapshot(this.#states, by, name, id)) this.postponeFetch(by, name, id)
  }

  count(name: string, _from: Member, index: number): Version {
    if (this.#states.copy(name) === undefined) this.#states.onStateSeen(name)
    return versionAt(this.#states.position.view.lineage, index)
  }

  isWritable(): boolean {
    return true
  }

  lacking(): string {
    return 'the members that run tutti 0.1'
  }

  /** No member knows the holders, so all act. */
  isSeniorHolder(name: string): boolean {
    return this.#states.copy(name)?.isCurrent === true
  }

  stateBlocker(name: string): StateBlocker | undefined {
    const search = this.#searches.get(name)
    if (search?.phase === 'needs log') return needsLog(name)
    const members = search?.asked.filter(({ incarnation }) => !search.answers.has(incarnation)).map(({ name }) => name)
    if (!members?.length) return undefined
    return {
      members,
      remedy: `no answer about the replicated state ${name} has come from ${listed(members)}. Check the network there`,
    }
  }

  reset(): void {
    this.#searches.clear()
    this.#fetches.clear()
  }

  /** There is a new view. */
  begin(left: readonly Member[]): void {
    const hasLeft = (member: Member): boolean => left.some(({ incarnation }) => incarnation === member.incarnation)
    for (const search of [...this.#searches.values()]) {
      search.isOutdated ||= search.asked.some(
        member => hasLeft(member) && search.answers.get(member.incarnation) !== null,
      )
      search.asked = search.asked.filter(member => !hasLeft(member))
      this.#choose(search)
    }
    for (const { name } of this.#states.copies()) this.reconcile(name)
  }

  /** A search has its place in the total order. */
  onSearch({ incarnation }: Member, name: string, id: number): void {
    const { context, position, sender } = this.#states
    const search = this.#searches.get(name)
    if (incarnation === context.self.incarnation) {
      if (search?.id !== id) return
      search.place = position.index
      search.asked = position.view.members.filter(member => member.incarnation !== incarnation)
      const version = versionAt(position.view.lineage, position.index)
      if (search.copy.version === null) search.copy.beginBacklog(version)
      else search.copy.renumber(version)
      return this.#choose(search)
    }
    const copy = this.#states.copy(name)
    const place = copy?.isCurrent || (copy?.isLoading && search === undefined) ? 0 : (search?.place ?? null)
    sender.tell(incarnation, ['answer', name, id, this.#lacksLog ? null : place])
    if (search?.place == null) return this.#states.onStateSeen(name)
    // The other member has no state. If this one waited for it, each would wait for the other.
    search.later.add(incarnation)
    search.answers.set(incarnation, null)
    search.isOutdated ||=
      this.#lacksLog && position.view.members.some(peer => peer.hasLog && peer.incarnation === incarnation)
    const { incoming } = search.copy
    if (incoming?.provider.incarnation === incarnation && incoming.index === undefined) this.#search(search.copy)
    else this.#choose(search)
  }

  onAnswer(by: string, name: string, id: number, place: number | null): void {
    const search = this.#searches.get(name)
    if (search?.id !== id) return
    search.answers.set(by, search.later.has(by) ? null : place)
    this.#choose(search)
  }

  /** A searcher may fetch from a member that is still searching itself. It gets its answer when that search ends. */
  postponeFetch(by: string, name: string, id: number): void {
    this.#fetches.set(name, [...(this.#fetches.get(name) ?? []).filter(fetch => fetch.by !== by), { by, id }])
  }

  get #lacksLog(): boolean {
    return this.#states.position.view.logged && this.#states.context.journal === undefined
  }

  #search(copy: Copy): void {
    const id = this.#states.nextId()
    copy.suspend()
    // A change that waited for a quorum precedes the search. If nobody has the state, it belongs to this member's copy.
    if (copy.version !== null) copy.beginBacklog(copy.version)
    this.#searches.set(copy.name, {
      copy,
      id,
      place: null,
      asked: [],
      answers: new Map(),
      later: new Set(),
      isOutdated: false,
      phase: 'asking',
    })
    this.#states.channel
      .multicast(pack(['search', copy.name, id] satisfies ToAll), { safe: false, traffic: CONTROL })
      .catch(error => isGone(error) || copy.fail('the search for it failed', error))
  }

  /** Acts once all members have answered. */
  #choose(search: Search): void {
    const { copy, id, place, asked, answers } = search
    if (place === null || search.phase === 'loading' || !asked.every(({ incarnation }) => answers.has(incarnation)))
      return
    const [provider] = asked
      .filter(({ incarnation }) => answers.get(incarnation) !== null)
      .sort((a, b) => answers.get(a.incarnation)! - answers.get(b.incarnation)!)
    search.phase = 'loading'
    if (provider !== undefined) {
      copy.expect(provider, id)
      copy.loadSnapshot()
      this.#states.sender.tell(provider.incarnation, ['fetch', copy.name, id])
    } else if (search.isOutdated) this.#search(copy)
    else if (this.#lacksLog) search.phase = 'needs log'
    else if (this.#states.position.view.logged) copy.loadFromLog(place)
    else copy.resume()
  }
}
