import type { EventEmitter } from 'node:events'
import type { Group, GroupEvents } from 'tutti'
import { ownListener } from '../base/own-listeners.js'

type Listener = (...args: unknown[]) => void

interface SharedListener {
  readonly listeners: Set<Listener>
  readonly callAll: Listener
}

const OF_GROUP = new WeakMap<EventEmitter, Map<string, SharedListener>>()

/**
 * Like `group.on`, but all integrations share one listener for each event. Node.js would take the listeners of eleven
 * buses for a leak. It does not count as the application's. Returns a function that removes the listener.
 */
export function listenTo<Name extends 'left' | 'quorum' | 'leader'>(
  group: Group,
  name: Name,
  listener: (...args: GroupEvents[Name]) => void,
): () => void {
  const emitter: EventEmitter = group as never
  const byName = OF_GROUP.get(emitter) ?? new Map<string, SharedListener>()
  const { listeners, callAll } = byName.get(name) ?? newSharedListener()
  OF_GROUP.set(emitter, byName.set(name, { listeners, callAll }))
  if (!emitter.listeners(name).includes(callAll)) emitter.on(name, callAll)
  listeners.add(listener as Listener)
  return () => {
    if (listeners.delete(listener as Listener) && listeners.size === 0) emitter.off(name, callAll)
  }
}

function newSharedListener(): SharedListener {
  const listeners = new Set<Listener>()
  const callAll: Listener = (...args) => {
    for (const listener of [...listeners]) listener(...args)
  }
  return { listeners, callAll: ownListener(callAll) }
}
