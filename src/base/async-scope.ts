import { AsyncResource, executionAsyncId } from 'node:async_hooks'
import type { EventEmitter } from 'node:events'
import { types } from 'node:util'

type Callback = (...args: never[]) => unknown

/**
 * The asynchronous context in which it was created, that is, the values of every `AsyncLocalStorage`. Whoever calls a
 * member first schedules its next turn. Without a scope, all callbacks in that turn would see that caller's values.
 */
export class AsyncScope {
  readonly #origin = new AsyncResource('tutti')
  readonly #id = this.#origin.asyncId()

  run<Result>(act: () => Result): Result {
    return this.#isRunning() ? act() : this.#origin.runInAsyncScope(act)
  }

  /** Makes the listeners of that emitter run in this scope. */
  adopt(emitter: Pick<EventEmitter, 'eventNames'>): void {
    const { emit } = emitter as EventEmitter
    const enter = (...args: Parameters<typeof emit>) => this.run(() => emit.apply(emitter, args))
    const value = (...args: Parameters<typeof emit>) => (this.#isRunning() ? emit.apply(emitter, args) : enter(...args))
    Object.defineProperty(emitter, 'emit', { value, writable: true, configurable: true })
  }

  /** These methods of the object, as far as it has them, made to run in this scope. */
  methodsOf<T extends object, Name extends keyof T>(object: T, ...names: Name[]): Pick<T, Name> {
    const methods = names
      .filter(name => typeof object[name] === 'function')
      .map(name => [name, (...args: never[]) => this.run(() => (object[name] as Callback)(...args))])
    return Object.fromEntries(methods)
  }

  /** If the value is a generator, or the promise of one, makes its body run in this scope and not in its reader's. */
  generating<T>(value: T): T {
    if (types.isPromise(value)) return value.then(result => this.generating(result)) as T
    if (!types.isGeneratorObject(value)) return value
    const steps = { next: value.next.bind(value), return: value.return.bind(value) }
    return Object.assign(value, this.methodsOf(steps, 'next', 'return'))
  }

  #isRunning(): boolean {
    // Bun has no ids, and always returns 0.
    return this.#id > 0 && executionAsyncId() === this.#id
  }
}

/** Makes a function run in the current context, whoever calls it. `AsyncResource.bind` is far slower. */
export function bound<Args extends unknown[], Result>(callback: (...args: Args) => Result): (...args: Args) => Result {
  const scope = new AsyncScope()
  return (...args) => scope.run(() => callback(...args))
}
