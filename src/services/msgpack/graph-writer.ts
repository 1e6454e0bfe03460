// A state is a graph: an order may be in an index and in a list, and refer back to its account. Objects are numbered in
// the order in which they are written, and a further reference to one is its number. A chain of them can be longer
// than the stack, so a container at the greatest depth is written empty, and its contents follow the root value.
//
// A tree needs neither, and has the bytes that earlier releases read.
import { types } from 'node:util'
import { TuttiError } from '../../errors.js'
import { withWriter } from './index.js'
import { classNameOf, hidesContents, isInstance, lostProperty } from './instances.js'
import { CONTAINERS, type Container, DEPTH_MAX, Extension, Tag } from './types.js'
import { describePath, isForeignExtension, STATE, unencodable, type ValuePath, type Writer } from './writer.js'

/** Looking for accessors and hidden properties costs more than encoding, so it ends after this many objects. */
const INSPECTED_MAX = 200
/** Listing the keys of a longer array takes too long for that. */
const INSPECTED_LENGTH_MAX = 1_000

export interface PackedGraph {
  readonly bytes: Uint8Array
  /** Describes the first part that only `unpackGraph` can decode. Undefined for a tree. */
  readonly beyondTree: string | undefined
  /** Describes the first part that is decoded as something else. */
  readonly loss: string | undefined
}

/**
 * Encodes a state with its shared references, cycles, holes and undefined fields.
 * @param isThorough  looks for accessors and hidden properties in every object
 * @throws ERR_TUTTI_OPTION, with the path of the part that cannot be encoded
 */
export const packGraph = (state: unknown, isThorough = false): PackedGraph =>
  withWriter(writer => new GraphWriter(writer, isThorough).pack(state))

class GraphWriter {
  readonly #writer: Writer
  readonly #isThorough: boolean
  /** In the order of their numbers. */
  readonly #seen = new Set<object>()
  /** Filled from `#seen` on demand, so that a tree pays for one hash operation per object. */
  readonly #numbers = new Map<object, number>()
  readonly #unnumbered = this.#seen.values()
  readonly #deferred: [container: object, kind: Container, path: ValuePath][] = []
  readonly #arrayBuffers = new Set<ArrayBufferLike>()
  /** The beginning of the path to the deferred container that is being written. */
  #base: ValuePath = ['state']
  /** The keys that lead from there to the current part, and stale ones after `#depth`. */
  readonly #keys: (string | number)[] = []
  #depth = 0
  #beyondTree: string | undefined
  #loss: string | undefined

  constructor(writer: Writer, isThorough: boolean) {
    this.#writer = writer
    this.#isThorough = isThorough
  }

  pack(state: unknown): PackedGraph {
    try {
      this.#value(state)
      for (const [container, kind, path] of this.#deferred) {
        this.#base = path
        this.#contents(container, kind)
      }
    } catch (error) {
      throw unencodable(this.#path, error instanceof TuttiError ? (error.cause ?? error) : error)
    }
    return { bytes: this.#writer.bytes(), beyondTree: this.#beyondTree, loss: this.#loss }
  }

  /** Only its beginning, which is all that a message shows. */
  get #path(): ValuePath {
    return [...this.#base, ...this.#keys.slice(0, Math.min(this.#depth, 100 - this.#base.length))]
  }

  #describe(what: string): string {
    return `${describePath(this.#path)} ${what}`
  }

  #value(value: unknown): void {
    if (typeof value !== 'object' || value === null) return this.#writer.primitive(value)
    const prototype = Object.getPrototypeOf(value)
    const kind =
      prototype === Object.prototype ? 'object' : prototype === Array.prototype ? 'array' : this.#kindOf(value)
    if (kind === 'opaque') return this.#opaque(value)
    const count = this.#seen.size
    if (this.#seen.add(value).size === count) return this.#reference(value)
    if (kind === 'leaf') return this.#leaf(value)
    if (this.#isThorough || count < INSPECTED_MAX) this.#inspect(value, kind)
    if (kind !== 'dictionary' && this.#depth < DEPTH_MAX - 2) return this.#contents(value, kind)
    this.#beyondTree ??= this.#describe(kind === 'dictionary' ? 'has no prototype' : 'is nested deeply')
    this.#writer.taggedInteger(Tag.deferred, CONTAINERS.indexOf(kind), 1)
    this.#deferred.push([value, kind, this.#path])
  }

  #kindOf(value: object): Container | 'leaf' | 'opaque' {
    const prototype = Object.getPrototypeOf(value)
    if (prototype === null) return 'dictionary'
    if (prototype === Map.prototype) return 'map'
    if (prototype === Set.prototype) return 'set'
    if (prototype === Date.prototype || isForeignExtension(value)) return 'leaf'
    if (this.#loss === undefined && isInstance(value)) this.#noteInstance(value)
    if (ArrayBuffer.isView(value) || types.isDate(value) || types.isArrayBuffer(value)) return 'leaf'
    if (Array.isArray(value)) return 'array'
    if (types.isMap(value)) return 'map'
    if (types.isSet(value)) return 'set'
    return hidesContents(value) ? 'opaque' : 'object'
  }

  #noteInstance(value: object): void {
    this.#loss ??= this.#describe(`is an instance of ${classNameOf(value)}`)
  }

  #inspect(container: object, kind: Container): void {
    if (!this.#isThorough && Array.isArray(container) && container.length > INSPECTED_LENGTH_MAX) return
    const lost = lostProperty(container, kind)
    if (lost !== undefined) this.#loss ??= this.#describe(lost)
  }

  /** The writer refuses such an object unless it has `toJSON`. */
  #opaque(value: object): void {
    this.#noteInstance(value)
    if ('toJSON' in value && typeof value.toJSON === 'function') this.#value(value.toJSON())
    else this.#writer.write(value, STATE)
  }

  #leaf(value: object): void {
    // Unrelated Buffers share the memory of a pool.
    const memory = ArrayBuffer.isView(value) && !Buffer.isBuffer(value) ? value.buffer : value
    if (!(memory instanceof Date) && types.isAnyArrayBuffer(memory)) {
      if (this.#arrayBuffers.has(memory)) this.#loss ??= this.#describe('shares its memory with another typed array')
      this.#arrayBuffers.add(memory)
    }
    this.#writer.write(value, STATE)
  }

  #reference(object: object): void {
    const numbers = this.#numbers
    let number = numbers.get(object)
    while (number === undefined) {
      const next = this.#unnumbered.next().value!
      if (next === object) number = numbers.size
      numbers.set(next, numbers.size)
    }
    this.#beyondTree ??= this.#describe('is a second reference to an object')
    this.#writer.taggedInteger(Tag.reference, number, 4)
  }

  #contents(container: object, kind: Container): void {
    if (kind === 'array') this.#items(container as unknown[])
    else if (kind === 'map') this.#map(container as Map<unknown, unknown>)
    else if (kind === 'set') this.#set(container as Set<unknown>)
    else this.#fields(container as Record<string, unknown>)
  }

  #items(items: readonly unknown[]): void {
    const { length } = items
    const level = this.#depth++
    this.#writer.arrayHeader(length)
    for (let i = 0; i < length; i++) {
      this.#keys[level] = i
      const item = items[i]
      if (item !== undefined || i in items) {
        this.#value(item)
        continue
      }
      const first = i
      while (i + 1 < length && !(i + 1 in items)) i++
      this.#beyondTree ??= this.#describe('is a hole in an array')
      this.#writer.taggedInteger(Tag.holes, i + 1 - first, 4)
    }
    this.#depth--
  }

  #fields(object: Record<string, unknown>): void {
    const keys = Object.keys(object)
    const level = this.#depth++
    this.#writer.objectHeader(keys.length)
    for (const key of keys) {
      this.#keys[level] = key
      this.#writer.key(key)
      this.#value(object[key])
    }
    this.#depth--
  }

  #map(map: ReadonlyMap<unknown, unknown>): void {
    const level = this.#depth
    this.#depth += 2
    this.#writer.collection(Extension.map, () => {
      let at = 0
      this.#writer.arrayHeader(map.size)
      map.forEach((value, key) => {
        this.#writer.arrayHeader(2)
        this.#keys[level] = at++
        this.#keys[level + 1] = 0
        this.#value(key)
        this.#keys[level + 1] = 1
        this.#value(value)
      })
    })
    this.#depth = level
  }

  #set(set: ReadonlySet<unknown>): void {
    this.#writer.collection(Extension.set, () => this.#items([...set]))
  }
}
