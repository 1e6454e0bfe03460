import { invariant } from '../../base/errors.js'

/** The events that are delivered in sequence. */
const SEQUENCE = new Set<string | symbol>(['view', 'message', 'batch', 'told', 'excluded', 'merged', 'recovered'])
/** How long messages wait for a 'message' or 'batch' listener after the first listener for any of these events. */
const GRACE_MS = 1_000
/** Messages that must not be dropped are reported when they have waited this long for such a listener. */
const OVERDUE_MS = 10_000

/**
 * What becomes of messages if the application listens for other events, but not for them:
 * - 'keep': they wait for ever, because they build the application's `state`.
 * - 'warn': they wait for a grace period, and are then dropped with one warning.
 * - 'discard': the same without the warning, on a channel with `receive: false`.
 */
export type UnheardPolicy = 'keep' | 'warn' | 'discard'

/** 'expired': the next message that is dropped causes the warning. The policy 'keep' has no grace period. */
type Grace = 'running' | 'expired' | 'over'

const SUCCESSORS: Record<Grace, readonly Grace[]> = { running: ['expired', 'over'], expired: ['over'], over: [] }

/** What the wait needs to know of the application, and what it reports to it. */
export interface ListenerOutlet {
  /** Whether there are 'batch' listeners, and 'message' listeners. */
  readonly takesBatches: boolean
  readonly takesMessages: boolean
  /** Messages are dropped, because there is no listener for them. */
  onDrop(): void
  /** Messages have waited for a listener for that long. */
  onOverdue(ms: number): void
  after(ms: number, fire: () => void): void
}

interface WaitingQueue {
  readonly taken: number
  flush(): void
}

/** Decides for how long messages wait for a listener of their own, and hold up the events behind them. */
export class ListenerWait {
  readonly policy: UnheardPolicy
  readonly #outlet: ListenerOutlet
  readonly #queue: WaitingQueue
  #hasHadListener = false
  #grace: Grace
  /** Set from when kept messages find no listener until one is added. */
  #overdueAlarm: (() => void) | undefined

  constructor(policy: UnheardPolicy, outlet: ListenerOutlet, queue: WaitingQueue) {
    this.policy = policy
    this.#outlet = outlet
    this.#queue = queue
    this.#grace = policy === 'keep' ? 'over' : 'running'
  }

  /** Whether the application has ever listened for an event of the sequence. */
  get hasHadListener(): boolean {
    return this.#hasHadListener
  }

  /** Messages wait for a first listener, and will be dropped if none comes. */
  get isInGrace(): boolean {
    return this.#grace === 'running'
  }

  /** Messages wait for a listener without a time limit. */
  get isKeeping(): boolean {
    return this.policy === 'keep' && !this.#isHeard()
  }

  get holdsMessages(): boolean {
    return this.isInGrace || this.isKeeping
  }

  /** Called just before the listener is added. */
  onListenerAdded(name: string | symbol): void {
    const isFirst = !this.#hasHadListener && SEQUENCE.has(name)
    const endsWait = (name === 'message' || name === 'batch') && this.holdsMessages
    if (!isFirst && !endsWait) return
    this.#hasHadListener = true
    if (endsWait) {
      this.#overdueAlarm = undefined
      this.endGrace()
    }
    // Flush only after the code that adds this listener has run, because it may add more listeners.
    queueMicrotask(() => {
      if (isFirst && this.isInGrace) this.#outlet.after(GRACE_MS, () => this.#expire())
      this.#queue.flush()
    })
  }

  /** From now on, messages without a listener are dropped without a warning. */
  endGrace(): void {
    if (this.isInGrace) this.#enter('over')
  }

  /** Messages are in front of the queue, and have to wait. */
  onHeld(): void {
    if (this.policy !== 'keep' || this.#overdueAlarm !== undefined) return
    const { taken } = this.#queue
    const alarm = (): void => {
      if (this.#overdueAlarm !== alarm) return
      if (this.#queue.taken === taken) this.#outlet.onOverdue(OVERDUE_MS)
      else this.#overdueAlarm = undefined
    }
    this.#overdueAlarm = alarm
    this.#outlet.after(OVERDUE_MS, alarm)
  }

  /** Messages leave the queue, with or without a listener. */
  onPassed(): void {
    if (this.#grace !== 'expired' || this.#isHeard()) return
    this.#enter('over')
    this.#outlet.onDrop()
  }

  #isHeard(): boolean {
    return this.#outlet.takesMessages || this.#outlet.takesBatches
  }

  #expire(): void {
    if (!this.isInGrace) return
    this.#enter(this.policy === 'warn' ? 'expired' : 'over')
    this.#queue.flush()
  }

  #enter(next: Grace): void {
    invariant(SUCCESSORS[this.#grace].includes(next), `a grace period that is ${this.#grace} is never ${next} next`)
    this.#grace = next
  }
}
