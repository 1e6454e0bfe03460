import type { MemberContext } from '../../runtime/context.js'
import type { SendNotice } from './messages.js'
import { ANY_TOPIC, prefixesOfTopic } from './prefixes.js'

/** The longest time for which a topic's first requests wait for its responders, so that a first burst is spread out. */
export const COLLECT_MS = 100

/** A member that has announced responders. */
interface Announcer {
  /**
   * 'awaited': it is watched, and the requests with its prefixes wait for its list of responders. 'watched': they do
   * not wait for that list. 'listed': the list has come.
   */
  state: 'unwatched' | 'awaited' | 'watched' | 'listed'
  prefixes: ReadonlySet<number>
}

/** The members that have responders. A caller watches those that may respond to the topics of its requests. */
export class Announcers {
  readonly #context: MemberContext
  readonly #tell: SendNotice
  readonly #onChanged: () => void
  /** By incarnation. */
  readonly #announcers = new Map<string, Announcer>()
  /** The announced prefixes with which this member has made a request. */
  readonly #used = new Set<number>()
  #areArriving = false

  /** @param onChanged  `collect` must be called again for each topic */
  constructor(context: MemberContext, tell: SendNotice, onChanged: () => void) {
    this.#context = context
    this.#tell = tell
    this.#onChanged = onChanged
  }

  /** Whether this member is so new to the group that it may not have heard of all responders. */
  get areArriving(): boolean {
    return this.#areArriving
  }

  /** This member has entered a group with other members, which now announce their responders. */
  onEntered(): void {
    const { driver } = this.#context
    this.#areArriving = true
    driver.cancel(this.#onArrived)
    driver.after(COLLECT_MS, this.#onArrived)
  }

  readonly #onArrived = (): void => {
    this.#areArriving = false
    this.#onChanged()
  }

  /** Watches the members that may respond to that topic. Returns false while requests should wait for their lists. */
  collect(bus: string, topic: string): boolean {
    const prefixes = prefixesOfTopic(bus, topic)
    let isCollected = true
    for (const [incarnation, announcer] of this.#announcers) {
      for (const prefix of prefixes) {
        if (!announcer.prefixes.has(prefix)) continue
        this.#used.add(prefix)
        if (announcer.state === 'unwatched') this.#watch(incarnation, announcer, 'awaited')
        isCollected &&= announcer.state !== 'awaited'
      }
    }
    return isCollected
  }

  onAnnounced(incarnation: string, announced: readonly number[]): void {
    const prefixes = announced.length > 0 ? announced : [ANY_TOPIC]
    const announcer = this.#announcers.get(incarnation) ?? { state: 'unwatched', prefixes: new Set() }
    if (prefixes.every(prefix => announcer.prefixes.has(prefix))) return
    announcer.prefixes = new Set(prefixes)
    this.#announcers.set(incarnation, announcer)
    if (announcer.state !== 'unwatched') return
    if (!prefixes.some(prefix => this.#used.has(prefix))) return this.#onChanged()
    // A new worker must not hold up the requests that the others can take. It is awaited only if they wait anyway.
    const isCollecting = [...this.#announcers.values()].some(({ state }) => state === 'awaited')
    this.#watch(incarnation, announcer, isCollecting ? 'awaited' : 'watched')
  }

  onListed(incarnation: string): void {
    const announcer = this.#announcers.get(incarnation)
    if (announcer === undefined || announcer.state === 'unwatched') return
    this.#stopAwaiting(announcer)
    announcer.state = 'listed'
  }

  /** The incarnations that may respond to that topic, and have not sent their list in time. */
  unlisted(bus: string, topic: string): string[] {
    const prefixes = prefixesOfTopic(bus, topic)
    const isUnlisted = (announcer: Announcer): boolean =>
      announcer.state === 'watched' && prefixes.some(prefix => announcer.prefixes.has(prefix))
    return [...this.#announcers].flatMap(([incarnation, announcer]) => (isUnlisted(announcer) ? incarnation : []))
  }

  /** Forgets the members that do not pass the test. */
  keep(isKept: (incarnation: string) => boolean): void {
    for (const incarnation of this.#announcers.keys()) if (!isKept(incarnation)) this.#announcers.delete(incarnation)
    const announcers = [...this.#announcers.values()]
    for (const prefix of this.#used)
      if (!announcers.some(({ prefixes }) => prefixes.has(prefix))) this.#used.delete(prefix)
  }

  #watch(incarnation: string, announcer: Announcer, state: 'awaited' | 'watched'): void {
    announcer.state = state
    this.#tell(incarnation, ['watch'])
    if (state === 'awaited') this.#context.driver.after(COLLECT_MS, () => this.#stopAwaiting(announcer))
  }

  #stopAwaiting(announcer: Announcer): void {
    if (announcer.state !== 'awaited') return
    announcer.state = 'watched'
    this.#onChanged()
  }
}
