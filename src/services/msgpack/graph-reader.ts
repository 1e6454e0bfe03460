import { malformed, ValueReader } from './reader.js'
import { CONTAINERS, type Container, DEPTH_MAX, Tag } from './types.js'

/**
 * Decodes what `packGraph` has encoded.
 * @throws Error if the bytes are malformed
 */
export const unpackGraph = (bytes: Uint8Array): unknown => new GraphReader(bytes).readAll()

const EMPTY: Record<Container, () => object> = {
  array: () => [],
  object: () => ({}),
  dictionary: () => Object.create(null),
  map: () => new Map(),
  set: () => new Set(),
}

class GraphReader {
  readonly #reader: ValueReader
  readonly #length: number
  /** By number. A container is here before its contents are read, because they may refer to it. */
  readonly #objects: object[] = []
  readonly #deferred: [container: object, kind: Container][] = []

  constructor(bytes: Uint8Array) {
    this.#reader = new ValueReader(bytes, 'exact')
    this.#length = bytes.length
  }

  readAll(): unknown {
    const root = this.#value(0)
    for (const [container, kind] of this.#deferred) {
      const header = this.#reader.containerHeader()
      if (header?.kind !== (kind === 'dictionary' ? 'object' : kind)) throw malformed('it lacks deferred contents')
      this.#fill(container, header.kind, header.count, 1)
    }
    if (this.#reader.offset < this.#length) throw malformed('bytes follow the value')
    return root
  }

  #value(depth: number): unknown {
    if (depth >= DEPTH_MAX) throw malformed('it is nested too deeply')
    const reader = this.#reader
    const tag = reader.nextTag
    if (tag === Tag.reference) return this.#objects[reader.taggedInteger()] ?? unknown('object')
    if (tag === Tag.deferred) {
      const kind = CONTAINERS[reader.taggedInteger()] ?? unknown('kind of container')
      const container = this.#number(EMPTY[kind]())
      this.#deferred.push([container, kind])
      return container
    }
    const header = reader.containerHeader()
    if (header === undefined) {
      const leaf = reader.read()
      return typeof leaf === 'object' && leaf !== null ? this.#number(leaf) : leaf
    }
    const container = this.#number(EMPTY[header.kind]())
    this.#fill(container, header.kind, header.count, depth + 1)
    return container
  }

  #number(object: object): object {
    this.#objects.push(object)
    return object
  }

  #fill(container: object, kind: Container, count: number, depth: number): void {
    if (kind === 'array') this.#items(container as unknown[], count, depth)
    else if (kind === 'map') this.#entries(container as Map<unknown, unknown>, count, depth)
    else if (kind === 'set') for (let i = 0; i < count; i++) (container as Set<unknown>).add(this.#value(depth))
    else this.#fields(container as Record<string, unknown>, count, depth)
  }

  #items(items: unknown[], count: number, depth: number): void {
    while (items.length < count) {
      if (this.#reader.nextTag === Tag.holes) items.length += this.#reader.taggedInteger()
      else items.push(this.#value(depth))
    }
  }

  #entries(map: Map<unknown, unknown>, count: number, depth: number): void {
    for (let i = 0; i < count; i++) {
      if (this.#reader.arrayLength() !== 2) throw malformed('an entry of a Map is not a pair')
      map.set(this.#value(depth), this.#value(depth))
    }
  }

  #fields(object: Record<string, unknown>, count: number, depth: number): void {
    for (let i = 0; i < count; i++) {
      const key = this.#reader.key(0)
      const value = this.#value(depth)
      if (key !== '__proto__') object[key] = value
      else Object.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true })
    }
  }
}

function unknown(what: string): never {
  throw malformed(`it refers to an unknown ${what}`)
}
