import { types } from 'node:util'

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

/** Only the source of a class shows its private fields. A private method, which is called, holds no data. */
function hasPrivateFields(prototype: object | null): boolean {
  if (prototype === null) return false
  let isUsed = usesPrivate.get(prototype)
  if (isUsed === undefined) {
    const type = prototype.constructor
    const source = typeof type === 'function' ? Function.prototype.toString.call(type) : ''
    isUsed = /\bthis\.#[\w$]+(?![\w$(])/.test(source) || hasPrivateFields(Object.getPrototypeOf(prototype))
    usesPrivate.set(prototype, isUsed)
  }
  return isUsed
}

function hasGetters(object: object | null): boolean {
  if (object === null) return false
  const properties = Object.entries(Object.getOwnPropertyDescriptors(object))
  return properties.some(([key, { get }]) => get && key !== '__proto__') || hasGetters(Object.getPrototypeOf(object))
}
