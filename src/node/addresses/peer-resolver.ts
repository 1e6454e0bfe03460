import { isIP } from 'node:net'
import { abortable, throwIfAborted } from '../../base/async.js'
import { TuttiError } from '../../base/errors.js'
import type { Endpoint } from '../../base/types.js'
import { familyOf } from './interfaces.js'
import { Lookup, NoEntry } from './lookup.js'
import { addressesOf, endpointsOf, familyError, familyOfAll, type ResolvedPeer } from './peer-addresses.js'

export const TICK_MS = 1_000
/** Longest interval between two rounds of look-ups. */
export const INTERVAL_TICKS_MAX = 10
/** How long the first addresses may take, or a name may stay unknown, before that is reported. */
export const REPORT_MS = 2_000
/** The same for a name that has had addresses. Its container may be restarting. */
const REPORT_KNOWN_MS = 30_000
/** How long a call of a `peers` function may take. Without a limit, one lost request would end the search for good. */
const CALL_MS_MAX = 30_000

/** Returns the current peers. It rejects with a TuttiError. */
type ListPeers = (signal: AbortSignal) => Promise<readonly Endpoint[]>

export interface PeerResolverOptions {
  /** By address or host name. */
  readonly peers: readonly Endpoint[] | ListPeers
  /** This member's network interface, by name or address. */
  readonly interface?: string
  /** An observer does not wait for a name to appear, and never counts as alone. */
  readonly isObserver?: boolean
  /** Cancels `first`. */
  readonly signal?: AbortSignal
  /** Called when `first` takes long, and when the reason changes. If it throws, `first` rejects. */
  readonly onDelayed?: (remedy: string) => void
  /** Called once for each lasting failure after `first`. */
  readonly onUnresolved?: (problem: string) => void
}

/** The port that sends to the peers. */
interface PeerSender {
  readonly endpoint: Endpoint
  setPeers(peers: readonly Endpoint[]): void
}

/** Turns the option `peers` into endpoints, and keeps them current: docs/internals/network.md, "Peers". */
export class PeerResolver {
  /** The endpoints that the last look-ups have found, by address. They omit a name of this host's loopback. */
  endpoints: readonly Endpoint[] = []
  readonly #options: PeerResolverOptions
  /** The calls of a `peers` function. */
  readonly #list: Lookup<Endpoint> | undefined
  #peers: readonly Endpoint[] = []
  #names = new Map<string, Lookup<string>>()
  /** The look-ups and hosts whose current failure has been reported. */
  #reported = new Set<Lookup<unknown> | string>()
  #call: AbortController | undefined
  #timer: NodeJS.Timeout | undefined
  /** Called after each look-up. */
  #onChanged = (): void => {}
  #isAlone: boolean
  #intervalTicks = 1
  #ticks = 0
  #isClosed = false

  constructor(options: PeerResolverOptions) {
    const { peers, isObserver } = options
    this.#options = options
    this.#isAlone = !isObserver
    if (typeof peers !== 'function') this.#setPeers(peers)
    else
      this.#list = new Lookup(
        () => this.#ask(peers),
        () => this.#onListed(),
      )
  }

  /**
   * Resolves when `endpoints` has the first addresses. Each name has had an answer by then, so that this member does
   * not found a group while the address of the running one is on its way. A single name may have none, because its host
   * has not started.
   */
  async first(): Promise<void> {
    const { signal, interface: wanted } = this.#options
    throwIfAborted(signal)
    await this.#found()
    const hosts = this.#hosts
    const family = familyOfAll(hosts, wanted)
    for (const host of hosts) {
      const error = familyError(family, host)
      if (error !== undefined) throw error
    }
    this.endpoints = endpointsOf(hosts, family)
  }

  /** From now on, passes the endpoints to the port after each look-up. */
  follow(port: PeerSender): void {
    if (this.#list === undefined && this.#names.size === 0) return
    this.#onChanged = () => {
      const { address } = port.endpoint
      this.endpoints = endpointsOf(this.#hosts, familyOf(address))
      port.setPeers(endpointsOf(this.#hosts, familyOf(address), address))
    }
    this.#onChanged()
    this.#timer = setInterval(() => this.#tick(port), TICK_MS).unref()
  }

  /** The view has changed. DNS tends to follow within seconds. */
  onView(isAlone: boolean): void {
    this.#isAlone = isAlone
    this.#intervalTicks = 1
  }

  close(): void {
    this.#isClosed = true
    this.#onChanged = () => {}
    clearInterval(this.#timer)
    this.#call?.abort()
  }

  get #hosts(): ResolvedPeer[] {
    return this.#peers.map(peer => ({ ...peer, addresses: this.#names.get(peer.address)?.answer ?? [peer.address] }))
  }

  get #lookups(): Lookup<unknown>[] {
    return [...(this.#list ? [this.#list] : []), ...this.#names.values()]
  }

  async #found(): Promise<void> {
    const { signal, isObserver, onDelayed } = this.#options
    const found = Promise.withResolvers<void>()
    this.#onChanged = () => {
      const lookups = this.#lookups
      if (!lookups.every(({ hasEnded }) => hasEnded)) return
      const failure = lookups.find(({ failure }) => failure)?.failure
      if (failure === undefined || this.#hosts.some(({ addresses }) => addresses.length > 0)) found.resolve()
      else if (isObserver || failure.code === 'ERR_TUTTI_OPTION') found.reject(failure)
    }
    let waitedMs = 0
    let reported = ''
    // This timer keeps the process alive while `join` waits.
    const timer = setInterval(() => {
      waitedMs += TICK_MS
      this.#refresh()
      const remedy = this.#remedy
      if (waitedMs < REPORT_MS || remedy === reported) return
      reported = remedy
      try {
        onDelayed?.(remedy)
      } catch (error) {
        found.reject(error)
      }
    }, TICK_MS)
    try {
      this.#refresh()
      this.#onChanged()
      await abortable(found.promise, signal)
    } finally {
      clearInterval(timer)
    }
  }

  /** Why `first` waits. */
  get #remedy(): string {
    if (this.#list?.hasEnded === false) return 'the function `peers` has not returned yet: check what it awaits'
    const silent = [...this.#names].filter(([, { hasEnded }]) => !hasEnded).map(([name]) => `"${name}"`)
    if (silent.length > 0)
      return `the look-up of ${silent.join(', ')} in \`peers\` has no answer yet: check the DNS server`
    const problems = this.#lookups.flatMap(({ failure }) => (failure ? [clauseOf(failure)] : []))
    return problems.join('; ')
  }

  #tick(port: PeerSender): void {
    this.#report(port)
    if (++this.#ticks < this.#intervalTicks) return
    this.#ticks = 0
    if (!this.#isAlone) this.#intervalTicks = Math.min(2 * this.#intervalTicks, INTERVAL_TICKS_MAX)
    this.#refresh()
  }

  #refresh(): void {
    for (const lookup of this.#lookups) void lookup.refresh()
  }

  #report({ endpoint }: PeerSender): void {
    const failures = new Map<Lookup<unknown> | string, TuttiError>()
    for (const lookup of this.#lookups) {
      const { failure, failedMs, hasSucceeded } = lookup
      if (failure && failedMs >= (hasSucceeded ? REPORT_KNOWN_MS : REPORT_MS)) failures.set(lookup, failure)
    }
    for (const host of this.#hosts) {
      const error = familyError(familyOf(endpoint.address), host)
      if (error !== undefined) failures.set(host.address, error)
    }
    const before = this.#reported
    this.#reported = new Set(failures.keys())
    for (const [subject, failure] of failures) if (!before.has(subject)) this.#options.onUnresolved?.(clauseOf(failure))
  }

  async #ask(listPeers: ListPeers): Promise<readonly Endpoint[]> {
    const call = new AbortController()
    this.#call = call
    const timer = setTimeout(() => call.abort(), CALL_MS_MAX).unref()
    try {
      const peers = await abortable(listPeers(call.signal), call.signal)
      if (peers.length > 0) return peers
      // Like a name without addresses: the registry may not have the first host yet.
      throw new NoEntry(
        'ERR_TUTTI_NETWORK',
        'The function `peers` has returned no host: make it return at least the host of this member.',
      )
    } catch (error) {
      if (!call.signal.aborted) throw error
      const problem = `The function \`peers\` has not returned within ${CALL_MS_MAX / 1_000} s`
      throw new TuttiError('ERR_TUTTI_NETWORK', `${problem}: check what it awaits.`)
    } finally {
      clearTimeout(timer)
      this.#call = undefined
    }
  }

  #onListed(): void {
    if (this.#isClosed) return
    const before = this.#names
    this.#setPeers(this.#list!.answer)
    for (const [name, lookup] of this.#names) if (!before.has(name)) void lookup.refresh()
    this.#onChanged()
  }

  #setPeers(peers: readonly Endpoint[]): void {
    const lookupOf = (name: string): Lookup<string> =>
      this.#names.get(name) ??
      new Lookup(
        () => addressesOf(name),
        () => this.#onChanged(),
      )
    const names = peers.map(({ address }) => address).filter(address => !isIP(address))
    this.#peers = peers
    this.#names = new Map(names.map(name => [name, lookupOf(name)]))
  }
}

/** The message as a part of a longer sentence. */
const clauseOf = ({ message }: TuttiError): string => message.replace(/^The/, 'the').replace(/\.$/, '')
