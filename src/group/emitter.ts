import { EventEmitter } from 'node:events'
import type { Delivery, GroupEvent } from '../delivery.js'
import type { TuttiError } from '../errors.js'
import { EventQueue } from '../runtime/event-queue.js'
import { Request } from '../services/request.js'
import { type GroupEvents, Listeners } from './listeners.js'

/** The events of a group, or of one of its channels: as events for listeners, or through an iterator over views and messages. */
export abstract class GroupEmitter extends EventEmitter<GroupEvents> {
  /** @internal Views and messages that the application has not received yet. */
  readonly events: EventQueue
  /** @internal Calls the listeners. */
  readonly outlet: Listeners

  /** @param name  of the group, for warnings */
  constructor(name: string) {
    super({ captureRejections: true })
    const consume = (delivery: Delivery) => this.consume(delivery)
    const after = (ms: number, fire: () => void) => this.after(ms, fire)
    this.outlet = new Listeners(name, this, consume, after, error => this.raise(error))
    this.events = new EventQueue(this.outlet)
    this.#watchListeners()
  }

  /** @internal The application has read these messages. */
  abstract consume(delivery: Delivery): void

  protected abstract after(ms: number, fire: () => void): void

  /** A listener has thrown an error. */
  protected raise(error: TuttiError): void {
    this.emit('error', error)
  }

  /**
   * Iterates over views and messages, beginning with those that wait. Listeners receive none meanwhile. There is one iterator at a time. It ends when the
   * member has left.
   */
  [Symbol.asyncIterator](): AsyncIterableIterator<GroupEvent> {
    return this.events.iterate()
  }

  /** A listener was added for the event `name`. */
  protected listenerAdded(name: string | symbol): void {
    this.events.listenerAdded(name)
  }

  #watchListeners(): void {
    const untyped: EventEmitter = this as never
    untyped.on('newListener', name => this.listenerAdded(name))
  }

  override [EventEmitter.captureRejectionSymbol](...[error, event, subject]: [Error, ...unknown[]]): void {
    if (subject instanceof Request) subject.fail(error)
    if (event !== 'error') return this.outlet.failed(error)
    // An error of the 'error' listener itself stays uncaught, as with any emitter. Another event would call the same listener again.
    queueMicrotask(() => {
      throw error
    })
  }

  override removeAllListeners(name?: keyof GroupEvents): this {
    // `super.removeAllListeners(undefined)` would remove nothing.
    if (name !== undefined) return super.removeAllListeners(name)
    super.removeAllListeners()
    this.#watchListeners()
    return this
  }
}
