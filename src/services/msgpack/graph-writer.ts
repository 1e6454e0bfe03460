// A state is a graph: an order may be in an index and in a list, and refer back to its account. Objects are numbered in
// the order in which they are written, and a further reference to one is its number. A chain of them can be longer
// than the stack, so a container at the greatest depth is written empty, and its contents follow the root value.
//
// An instance of a class follows the name of that class (classes.ts).
//
// A tree needs none of this, and has the same bytes as any other value.

import { types } from 'node:util'
import { TuttiError } from '../../base/errors.js'
import { type ClassList, ClassNames, NO_CLASSES } from './classes.js'
import { Cursor, type Kind, otherKindOf, plainKindOf } from './cursor.js'
import { IdentityTable } from './identity-table.js'
import { classNameOf, isInstance, lostProperty } from './instances.js'
import type { Slices } from './slices.js'
import { SLICE_BYTES, SLICE_VALUES } from './slices.js'
import { CONTAINERS, type Container, DEPTH_MAX, Extension, Tag } from './types.js'
import { describePath, endCollectionIn, STATE, unencodable, type ValuePath, Writer } from './writer.js'

/** Looking for accessors and hidden properties costs more than encoding, so it ends after this many objects. */
const INSPECTED_MAX = 200
/** Listing the keys of a larger array or object takes too long for that. */
const INSPECTED_LENGTH_MAX = 1_000

export interface PackedGraph {
  readonly parts: Uint8Array[]
  /** Describes the first part that a reader of trees cannot decode. Undefined for a tree. */
  readonly beyondTree: string | undefined
  /** Describes the first part that the writer's own machine could not restore as it is, and the remedy. */
  readonly loss: string | undefined
}

export interface GraphOptions {
  readonly classes?: ClassList
  /** Stores the instances of unlisted classes as plain data, for readers that know no names of classes. */
  readonly namesOnlyListed?: boolean
  /** Looks for accessors and hidden properties in every object. */
  readonly isThorough?: boolean
}

/**
 * Encodes a state with its shared references, cycles, holes and undefined fields. It must not change between slices.
 * @throws ERR_TUTTI_OPTION, with the path of the part that cannot be encoded
 */
export const packGraph = (state: unknown, options: GraphOptions = {}): Slices<PackedGraph> =>
  new GraphWriter(options).pack(state)

/**
 * Looks for a `loss` in the first slices of a state. `isWhole` tells whether they were all of it.
 * @throws like `packGraph`
 */
export const findLoss = (
  state: unknown,
  slicesMax: number,
  options: GraphOptions,
): { loss: string | undefined; isWhole: boolean } => new GraphWriter(options).findLoss(state, slicesMax)

const instanceOf = (object: object): string => `is an instance of ${classNameOf(object)}`

/** A container whose contents are being written. */
interface Frame {
  readonly cursor: Cursor
  /** Levels of nesting around its values. */
  readonly depth: number
  /** Where a Map or a Set begins: in which part, and at which offset of that part and of all bytes. */
  readonly start: { readonly part: number; readonly offset: number; readonly total: number } | undefined
}

class GraphWriter {
  readonly #writer = new Writer()
  /** The bytes that have left the writer, and their number. */
  readonly #parts: Uint8Array[] = []
  #partsBytes = 0
  readonly #isThorough: boolean
  readonly #classNames: ClassNames
  readonly #namesOnlyListed: boolean
  readonly #numbers = new IdentityTable<number>()
  readonly #stack: Frame[] = []
  readonly #deferred: [container: object, kind: Container, path: ValuePath][] = []
  #deferredAt = 0
  #inspected = 0
  readonly #arrayBuffers = new Set<ArrayBufferLike>()
  /** The beginning of the path to the container at the bottom of the stack. */
  #base: ValuePath = ['state']
  #beyondTree: string | undefined
  #loss: string | undefined

  constructor({ classes = NO_CLASSES, namesOnlyListed = false, isThorough = false }: GraphOptions) {
    this.#classNames = new ClassNames(classes)
    this.#namesOnlyListed = namesOnlyListed
    this.#isThorough = isThorough
  }

  *pack(state: unknown): Slices<PackedGraph> {
    try {
      this.#value(state, 0)
      while (this.#slice()) yield
    } catch (error) {
      throw unencodable(this.#path, error instanceof TuttiError ? (error.cause ?? error) : error)
    }
    this.#endPart()
    return { parts: this.#parts, beyondTree: this.#beyondTree, loss: this.#loss }
  }

  findLoss(state: unknown, slicesMax: number): ReturnType<typeof findLoss> {
    const slices = this.pack(state)
    let isWhole = false
    for (let left = slicesMax; left > 0 && !isWhole && this.#loss === undefined; left--) isWhole = slices.next().done!
    return { loss: this.#loss, isWhole }
  }

  /** Returns false when all is written. */
  #slice(): boolean {
    const stack = this.#stack
    if (this.#writer.length >= SLICE_BYTES) this.#endPart()
    for (let left = SLICE_VALUES; left > 0 && this.#writer.length < SLICE_BYTES; left--) {
      if (stack.length > 0) this.#next(stack[stack.length - 1])
      else if (this.#deferredAt === this.#deferred.length) return false
      else {
        const [container, kind, path] = this.#deferred[this.#deferredAt++]
        this.#base = path
        this.#enter(container, kind, 0)
      }
    }
    return true
  }

  #endPart(): void {
    this.#parts.push(this.#writer.bytes())
    this.#partsBytes += this.#writer.length
    this.#writer.reset()
  }

  /** Only its beginning, which is all that a message shows. */
  get #path(): ValuePath {
    const frames = this.#stack.slice(0, Math.max(0, 100 - this.#base.length))
    return this.#base.concat(...frames.map(({ cursor }) => cursor.path))
  }

  #describe(what: string): string {
    return `${describePath(this.#path)} ${what}`
  }

  #value(value: unknown, depth: number): void {
    if (typeof value !== 'object' || value === null) return this.#writer.primitive(value)
    const number = this.#numbers.get(value)
    if (number !== undefined) return this.#reference(number)
    const kind = plainKindOf(value) ?? this.#otherKindOf(value)
    if (kind === 'opaque') return this.#opaque(value, depth)
    this.#numbers.add(value, this.#numbers.size)
    if (kind === 'leaf') return this.#leaf(value)
    if (kind !== 'dictionary' && depth < DEPTH_MAX - 2) return this.#enter(value, kind, depth)
    this.#beyondTree ??= this.#describe(kind === 'dictionary' ? 'has no prototype' : 'is nested deeply')
    this.#writer.taggedInteger(Tag.deferred, CONTAINERS.indexOf(kind), 1)
    this.#deferred.push([value, kind, this.#path])
  }

  #otherKindOf(value: object): Kind {
    const kind = otherKindOf(value)
    if (kind === 'opaque' || !isInstance(value)) return kind
    if (kind === 'leaf') this.#noteLoss(instanceOf(value))
    else this.#nameClass(value, kind)
    return kind
  }

  #nameClass(instance: object, kind: Container): void {
    const isFirst = !this.#classNames.has(instance)
    const { isListed, name } = this.#classNames.of(instance)
    if (isFirst) this.#inspectClass(instance, kind, isListed)
    if (name === undefined || (this.#namesOnlyListed && !isListed)) return
    this.#beyondTree ??= this.#describe(instanceOf(instance))
    this.#writer.className(name)
  }

  /** The first instance of a class stands for the others. */
  #inspectClass(instance: object, kind: Container, isListed: boolean): void {
    const what = instanceOf(instance)
    if (!isListed)
      this.#loss ??= this.#describe(`${what}, which the option \`classes\` lacks. List it, or use plain data`)
    if (kind !== 'array' || (instance as unknown[]).length <= INSPECTED_LENGTH_MAX)
      this.#noteLoss(lostProperty(instance, kind))
  }

  #noteLoss(what: string | undefined): void {
    if (what === undefined) return
    this.#loss ??= this.#describe(
      `${what}, which a snapshot cannot keep. Use plain data, or pass \`snapshot\` and \`restore\``,
    )
  }

  #inspect({ container, kind, count, isCollection }: Cursor): void {
    const isCheap = this.#inspected++ < INSPECTED_MAX && (isCollection || count <= INSPECTED_LENGTH_MAX)
    if (isCheap || this.#isThorough) this.#noteLoss(lostProperty(container, kind))
  }

  /** The writer refuses such an object unless it has `toJSON`. */
  #opaque(value: object, depth: number): void {
    this.#noteLoss(instanceOf(value))
    if ('toJSON' in value && typeof value.toJSON === 'function') this.#value(value.toJSON(), depth)
    else this.#writer.write(value, STATE)
  }

  #leaf(value: object): void {
    // Unrelated Buffers share the memory of a pool.
    const memory = ArrayBuffer.isView(value) && !Buffer.isBuffer(value) ? value.buffer : value
    if (!(memory instanceof Date) && types.isAnyArrayBuffer(memory)) {
      if (this.#arrayBuffers.has(memory)) this.#noteLoss('shares its memory with another typed array')
      this.#arrayBuffers.add(memory)
    }
    this.#writer.write(value, STATE)
  }

  #reference(number: number): void {
    this.#beyondTree ??= this.#describe('is a second reference to an object')
    this.#writer.taggedInteger(Tag.reference, number, 4)
  }

  #enter(container: object, kind: Container, depth: number): void {
    const writer = this.#writer
    const cursor = new Cursor(container, kind)
    this.#inspect(cursor)
    const total = this.#partsBytes + writer.length
    const start = cursor.isCollection
      ? { part: this.#parts.length, offset: writer.beginCollection(), total }
      : undefined
    if (cursor.keys !== undefined) writer.objectHeader(cursor.count)
    else writer.arrayHeader(kind === 'map' ? cursor.count / 2 : cursor.count)
    this.#stack.push({ cursor, depth: depth + (kind === 'map' ? 2 : 1), start })
  }

  #next(frame: Frame): void {
    const { cursor } = frame
    if (cursor.isDone) return this.#leave(frame)
    const value = cursor.next()
    const { container, kind, keys, at } = cursor
    if (keys !== undefined) this.#writer.key(keys[at])
    else if (kind === 'map' && at % 2 === 0) this.#writer.arrayHeader(2)
    else if (kind === 'array' && value === undefined && !(at in container)) return this.#holes(cursor)
    this.#value(value, frame.depth)
  }

  #holes(cursor: Cursor): void {
    const first = cursor.at
    this.#beyondTree ??= this.#describe('is a hole in an array')
    while (!cursor.isDone && !(cursor.at + 1 in cursor.container)) cursor.at++
    this.#writer.taggedInteger(Tag.holes, cursor.at + 1 - first, 4)
  }

  #leave({ cursor, start }: Frame): void {
    this.#stack.pop()
    if (start === undefined) return
    const type = cursor.kind === 'map' ? Extension.map : Extension.set
    const { part, offset, total } = start
    if (part === this.#parts.length) this.#writer.endCollection(type, offset)
    else endCollectionIn(this.#parts[part], type, offset, this.#partsBytes + this.#writer.length - total)
  }
}
