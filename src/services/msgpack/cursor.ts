import { types } from 'node:util'
import { hidesContents } from './instances.js'
import type { Container } from './types.js'
import { isForeignExtension, type ValuePath } from './writer.js'

/** A leaf is encoded as a whole. An opaque object hides its contents. */
export type Kind = Container | 'leaf' | 'opaque'

/** Undefined for a typed array, an instance of a class, or an object of another realm: see `otherKindOf`. */
export function plainKindOf(value: object): Kind | undefined {
  const prototype = Object.getPrototypeOf(value)
  if (prototype === Object.prototype) return 'object'
  if (prototype === Array.prototype) return 'array'
  if (prototype === null) return 'dictionary'
  if (prototype === Map.prototype) return 'map'
  if (prototype === Set.prototype) return 'set'
  return prototype === Date.prototype || isForeignExtension(value) ? 'leaf' : undefined
}

export function otherKindOf(value: object): Kind {
  if (ArrayBuffer.isView(value) || types.isDate(value) || types.isArrayBuffer(value)) return 'leaf'
  if (Array.isArray(value)) return 'array'
  if (types.isMap(value)) return 'map'
  if (types.isSet(value)) return 'set'
  return hidesContents(value) ? 'opaque' : 'object'
}

/** A position among the values of a container. Those of a Map are the key and the value of each entry. */
export class Cursor {
  readonly container: object
  readonly kind: Container
  readonly count: number
  /** Only an object or a dictionary has them. */
  readonly keys: readonly string[] | undefined
  /** The position of the last value that `next` has returned. */
  at = -1
  readonly #mapKeys: Iterator<unknown> | undefined
  readonly #values: Iterator<unknown> | undefined

  constructor(container: object, kind: Container) {
    this.container = container
    this.kind = kind
    if (kind === 'array') this.count = (container as unknown[]).length
    else if (this.isCollection) {
      const collection = container as Map<unknown, unknown> | Set<unknown>
      this.count = kind === 'map' ? 2 * collection.size : collection.size
      this.#mapKeys = kind === 'map' ? collection.keys() : undefined
      this.#values = collection.values()
    } else {
      this.keys = Object.keys(container)
      this.count = this.keys.length
    }
  }

  get isCollection(): boolean {
    return this.kind === 'map' || this.kind === 'set'
  }

  get isDone(): boolean {
    return this.at + 1 === this.count
  }

  /** From the container to the last value. */
  get path(): ValuePath {
    return this.kind === 'map' ? [this.at >> 1, this.at % 2] : [this.keys?.[this.at] ?? this.at]
  }

  next(): unknown {
    const at = ++this.at
    if (this.keys !== undefined) return (this.container as Record<string, unknown>)[this.keys[at]]
    if (this.#values === undefined) return (this.container as unknown[])[at]
    return (at % 2 === 0 ? (this.#mapKeys ?? this.#values) : this.#values).next().value
  }
}
