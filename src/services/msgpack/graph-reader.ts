import { type ClassList, NO_CLASSES } from './classes.js'
import { PartReader } from './part-reader.js'
import { malformed, Truncated, type ValueReader } from './reader.js'
import { CONTAINERS, type Container, Tag } from './types.js'

const EMPTY: Record<Container, (count: number) => object> = {
  // A long array grows as it is read, so that a false length allocates nothing.
  array: count => (count < 0x100 ? new Array(count) : []),
  object: () => ({}),
  dictionary: () => Object.create(null),
  map: () => new Map(),
  set: () => new Set(),
}

/** No constructor of the application runs. */
function emptyOf(kind: Container, count: number, prototype: object | undefined): object {
  if (prototype === undefined) return EMPTY[kind](count)
  return kind === 'object' ? Object.create(prototype) : Object.setPrototypeOf(EMPTY[kind](count), prototype)
}

/** A container whose contents are being read. */
interface Frame {
  readonly container: object
  readonly kind: Container
  /** It has a class, whose setters and overridden methods must not run. */
  readonly isInstance: boolean
  /** The number of values that it gets, and that it has. An entry of a Map is two of them. */
  readonly count: number
  at: number
  key: unknown
}

/** Decodes what `packGraph` or `packState` has encoded, as its parts arrive. Throws if they are malformed. */
export class GraphDecoder {
  readonly #parts = new PartReader(reader => this.#readItem(reader))
  readonly #root: unknown[] = []
  readonly #stack: Frame[] = []
  /** By number. A container is here before its contents are read, because they may refer to it. */
  readonly #objects: object[] | undefined
  readonly #classes: ClassList
  readonly #deferred: [container: object, kind: Container, isInstance: boolean][] = []
  #deferredAt = 0

  /** @param shape  a tree needs no table of its objects */
  constructor(shape: 'tree' | 'graph', classes = NO_CLASSES) {
    this.#classes = classes
    this.#objects = shape === 'graph' ? [] : undefined
    this.#enter(this.#root, 'array', 1, false)
  }

  /** The value so far. Of each container in a tree, only the last item can be incomplete. */
  get partial(): unknown {
    return this.#root[0]
  }

  write(part: Uint8Array): void {
    this.#parts.write(part)
  }

  end(): unknown {
    if (!this.#parts.end() || this.#stack.length > 0 || this.#deferredAt < this.#deferred.length) throw new Truncated()
    return this.#root[0]
  }

  /** Reads a leaf or the header of a container, with its key. */
  #readItem(reader: ValueReader): void {
    if (this.#stack.length === 0) return this.#beginDeferred(reader)
    const frame = this.#stack[this.#stack.length - 1]
    if (frame.kind === 'object') frame.key = reader.key(0)
    else if (frame.kind === 'map' && frame.at % 2 === 0 && reader.arrayLength() !== 2)
      throw malformed('an entry of a Map is not a pair')
    const prototype = reader.nextTag === Tag.instance ? this.#prototypeOf(reader.className()) : undefined
    const tag = reader.nextTag
    if (tag === Tag.reference) return this.#put(frame, this.#objects?.[reader.taggedInteger()] ?? unknown('object'))
    if (tag === Tag.holes && frame.kind === 'array') return this.#skip(frame, reader.taggedInteger())
    if (tag === Tag.deferred) {
      const kind = CONTAINERS[reader.taggedInteger()] ?? unknown('kind of container')
      const container = emptyOf(kind, 0, prototype)
      this.#deferred.push([container, kind, prototype !== undefined])
      return this.#putNew(frame, container)
    }
    const header = reader.containerHeader()
    if (header === undefined) return this.#putNew(frame, reader.read())
    const container = emptyOf(header.kind, header.count, prototype)
    this.#putNew(frame, container)
    this.#enter(container, header.kind, header.count, prototype !== undefined)
  }

  #prototypeOf(name: string): object {
    const prototype = this.#classes.get(name)
    if (prototype !== undefined) return prototype
    throw new Error(
      `the snapshot has an instance of the class ${name}. Add that class to the option \`classes\`. If it has ` +
        `#private members, or the object has no class, list a stand-in under the key ${JSON.stringify(name)}`,
    )
  }

  #beginDeferred(reader: ValueReader): void {
    if (this.#deferredAt === this.#deferred.length) throw malformed('bytes follow the value')
    const header = reader.containerHeader()
    const [container, kind, isInstance] = this.#deferred[this.#deferredAt++]
    if (header?.kind !== (kind === 'dictionary' ? 'object' : kind)) throw malformed('it lacks deferred contents')
    this.#enter(container, header.kind, header.count, isInstance)
  }

  #enter(container: object, kind: Container, count: number, isInstance: boolean): void {
    if (count > 0)
      this.#stack.push({ container, kind, isInstance, count: kind === 'map' ? 2 * count : count, at: 0, key: null })
  }

  #putNew(frame: Frame, value: unknown): void {
    if (typeof value === 'object' && value !== null) this.#objects?.push(value)
    this.#put(frame, value)
  }

  #put(frame: Frame, value: unknown): void {
    const { container, kind, key, at } = frame
    if (kind === 'array') (container as unknown[])[at] = value
    else if (kind === 'set') Set.prototype.add.call(container, value)
    else if (kind === 'map' && at % 2 === 0) frame.key = value
    else if (kind === 'map') Map.prototype.set.call(container, key, value)
    else if (key !== '__proto__' && !(frame.isInstance && (key as string) in container))
      (container as Record<string, unknown>)[key as string] = value
    else
      Object.defineProperty(container, key as string, { value, writable: true, enumerable: true, configurable: true })
    if (++frame.at === frame.count) this.#stack.pop()
  }

  #skip(frame: Frame, holes: number): void {
    const items = frame.container as unknown[]
    frame.at += holes
    items.length = frame.at
    if (frame.at >= frame.count) this.#stack.pop()
  }
}

function unknown(what: string): never {
  throw malformed(`it refers to an unknown ${what}`)
}
