import type { EventEmitter } from 'node:events'

/** Another copy of tutti, such as one in a bundle, sets the same mark. */
const OWN = Symbol.for('tutti.ownListener')

/** Marks a listener of the library. It does not show that the application handles the event. */
export const ownListener = <Listener extends object>(listener: Listener): Listener =>
  Object.assign(listener, { [OWN]: true })

export const hasApplicationListener = (emitter: Pick<EventEmitter, 'listeners'>, event: string): boolean =>
  emitter.listeners(event).some(listener => !(OWN in listener))
