/** cacheable has hooks only for reads and sets. The adapter sees other calls by replacing members of the object. */

type Method = (...args: never[]) => Promise<unknown>

/** Replaces a method of one object. `replacement` gets the original call, and then the arguments. */
export function around<Name extends string, Target extends Record<Name, Method>>(
  target: Target,
  name: Name,
  replacement: (call: () => Promise<unknown>, ...args: Parameters<Target[Name]>) => Promise<unknown>,
): void {
  const original = target[name]
  const value = (...args: Parameters<Target[Name]>): Promise<unknown> =>
    replacement(() => original.apply(target, args), ...args)
  Object.defineProperty(target, name, { value, configurable: true, writable: true })
}

/** Makes each call of the method wait for `follow`, also a call that fails halfway. */
export function after<Name extends string, Target extends Record<Name, Method>>(
  target: Target,
  name: Name,
  follow: (...args: Parameters<Target[Name]>) => Promise<unknown>,
): void {
  around(target, name, (call, ...args) => call().finally(() => follow(...args)))
}

/** Calls `follow` after each call of a synchronous method. */
export function afterSync(target: object, name: string, follow: () => void): void {
  const original: (...args: unknown[]) => void = Reflect.get(target, name)
  const value = (...args: unknown[]): void => {
    original.apply(target, args)
    follow()
  }
  Object.defineProperty(target, name, { value, configurable: true, writable: true })
}

/** Calls `follow` after each assignment to an accessor of the object's class. */
export function afterAssignment(target: object, name: string, follow: () => void): void {
  const prototype: object = Object.getPrototypeOf(target)
  const set = (value: unknown): void => {
    Reflect.set(prototype, name, value, target)
    follow()
  }
  Object.defineProperty(target, name, { get: () => Reflect.get(prototype, name, target), set, configurable: true })
}
