import { types } from 'node:util'
import type { Container } from './types.js'

const BUILT_IN_PROTOTYPES: readonly object[] = [Object.prototype, Array.prototype, Map.prototype, Set.prototype]

/** By prototype. */
const usesPrivate = new WeakMap<object, boolean>()

/** Whether an instance of a class holds data that its enumerable fields lack. It may be from another realm. */
export function hidesContents(instance: object): boolean {
  if (types.isNativeError(instance) || types.isPromise(instance) || types.isRegExp(instance)) return true
  if (types.isBoxedPrimitive(instance) || hasPrivateFields(Object.getPrototypeOf(instance))) return true
  if (Object.keys(instance).length > 0) return false
  const hasOtherFields = Reflect.ownKeys(instance).length > 0
  return hasOtherFields || Symbol.toStringTag in instance || 'toJSON' in instance || hasGetters(instance)
}

/**
 * The `toJSON` by which an object is encoded, if there is one. Dates and bytes keep their types. A method that a
 * library has added to a built-in prototype does not count, because it would also alter the messages of the protocols.
 */
export function jsonMethodOf(object: object): (() => unknown) | undefined {
  const { toJSON } = object as { toJSON?: () => unknown }
  if (typeof toJSON !== 'function') return undefined
  if (ArrayBuffer.isView(object) || types.isDate(object) || types.isArrayBuffer(object)) return undefined
  return BUILT_IN_PROTOTYPES.some(prototype => Reflect.get(prototype, 'toJSON') === toJSON) ? undefined : toJSON
}

/** Whether an object has a class of the application, or another one that decoding does not restore. */
export function isInstance(object: object): boolean {
  const prototype = Object.getPrototypeOf(object)
  if (prototype === null || Buffer.isBuffer(object)) return false
  // By name, because the object may be from another realm.
  const type = Object.prototype.toString.call(object).slice('[object '.length, -1)
  return !Object.hasOwn(prototype, 'constructor') || prototype.constructor?.name !== type
}

export const classNameOf = (object: object): string => Object.getPrototypeOf(object)?.constructor?.name || 'Object'

/** Whether the objects with that prototype inherit anything from the application, such as a method or an accessor. */
export function hasMethods(prototype: object | null): boolean {
  if (prototype === null || /\{\s*\[native code\]\s*\}$/.test(sourceOf(prototype))) return false
  return Reflect.ownKeys(prototype).some(key => key !== 'constructor') || hasMethods(Object.getPrototypeOf(prototype))
}

/** Whether the class has a private field or method. Only its constructor can give those to an object. */
export const hasPrivateMembers = (prototype: object | null): boolean =>
  prototype !== null && (/\bthis\.#/.test(sourceOf(prototype)) || hasPrivateMembers(Object.getPrototypeOf(prototype)))

/** Describes a property of a container that its encoding lacks, if there is one. */
export function lostProperty(container: object, kind: Container): string | undefined {
  if (types.isProxy(container)) return 'is a proxy'
  for (const key of Reflect.ownKeys(container)) {
    if (kind === 'array' && typeof key === 'string' && /^(\d+|length)$/.test(key)) continue
    const { get, set, enumerable, value } = Object.getOwnPropertyDescriptor(container, key)!
    // A state may keep the origin of a change, whose `reply` is of no use later.
    if (key === 'reply' && !enumerable && typeof value === 'function') continue
    if (get || set) return `has the accessor ${String(key)}`
    if ((kind !== 'object' && kind !== 'dictionary') || typeof key === 'symbol' || !enumerable)
      return `has the extra property ${String(key)}`
  }
  return undefined
}

/** Only the source of a class shows its private fields. A private method, which is called, holds no data. */
function hasPrivateFields(prototype: object | null): boolean {
  if (prototype === null) return false
  let isUsed = usesPrivate.get(prototype)
  if (isUsed === undefined) {
    isUsed = /\bthis\.#[\w$]+(?![\w$(])/.test(sourceOf(prototype)) || hasPrivateFields(Object.getPrototypeOf(prototype))
    usesPrivate.set(prototype, isUsed)
  }
  return isUsed
}

/** The source of the class with that prototype. Empty if it belongs to no class. */
function sourceOf(prototype: object): string {
  const type = Object.hasOwn(prototype, 'constructor') ? prototype.constructor : undefined
  return typeof type === 'function' ? Function.prototype.toString.call(type) : ''
}

function hasGetters(object: object | null): boolean {
  if (object === null) return false
  const properties = Object.entries(Object.getOwnPropertyDescriptors(object))
  return properties.some(([key, { get }]) => get && key !== '__proto__') || hasGetters(Object.getPrototypeOf(object))
}
