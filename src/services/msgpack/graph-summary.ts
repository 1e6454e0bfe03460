// A summary describes the values in a graph, but not which of them are shared. That differs between correct copies:
// once a member has restored a snapshot, its state has both a clone of a constant and the constant itself.

import { createHash } from 'node:crypto'
import { Cursor, otherKindOf, plainKindOf } from './cursor.js'
import { IdentityTable } from './identity-table.js'
import { packState } from './index.js'
import type { Slices } from './slices.js'
import { SLICE_VALUES } from './slices.js'
import { unencodable } from './writer.js'

/** An object that costs less is summarized again at each reference, so that few results have to be remembered. */
const REMEMBERED_COST_MIN = 64
/** This many characters or bytes cost as much as a value. */
const VALUE_LENGTH = 32
const TAGS = {
  array: '[object Array]',
  object: '[object Object]',
  dictionary: '[object Object]',
  map: '[object Map]',
  set: '[object Set]',
}

interface Visit {
  readonly cursor: Cursor
  readonly summary: SequenceHash
  /** The cost of the walk before this object. */
  readonly costBefore: number
  /** It refers to an object that contains it, so its result depends on the path to it. */
  closesCycle: boolean
}

/**
 * The state must not change between the slices.
 * @param keepsUndefined  whether its snapshot has the fields that are `undefined`
 */
export function* summarizeGraph(state: unknown, keepsUndefined: boolean): Slices<number> {
  const walk = new SummaryWalk(keepsUndefined)
  const { summary } = walk.enter(new Cursor([state], 'array'))
  while (walk.slice()) yield
  return summary.result
}

class SummaryWalk {
  readonly #keepsUndefined: boolean
  readonly #stack: Visit[] = []
  /** The positions of the containers in the stack. */
  readonly #depths = new Map<object, number>()
  readonly #results = new IdentityTable<number>()
  #cost = 0

  constructor(keepsUndefined: boolean) {
    this.#keepsUndefined = keepsUndefined
  }

  enter(cursor: Cursor): Visit {
    const visit = { cursor, summary: new SequenceHash(TAGS[cursor.kind]), costBefore: this.#cost, closesCycle: false }
    this.#depths.set(cursor.container, this.#stack.length)
    this.#stack.push(visit)
    return visit
  }

  /** Returns false when the walk has ended. */
  slice(): boolean {
    const stack = this.#stack
    for (const end = this.#cost + SLICE_VALUES; this.#cost < end && stack.length > 0; this.#cost++) {
      const visit = stack[stack.length - 1]
      if (visit.cursor.isDone) this.#leave(visit)
      else this.#next(visit)
    }
    return stack.length > 0
  }

  #next(visit: Visit): void {
    const { cursor, summary } = visit
    const value = cursor.next()
    if (cursor.keys !== undefined) {
      if (value === undefined && !this.#keepsUndefined) return
      summary.addPrimitive(cursor.keys[cursor.at])
    }
    this.#add(visit, value)
  }

  #add(visit: Visit, value: unknown): void {
    const { summary } = visit
    if (typeof value === 'string') this.#cost += Math.floor(value.length / VALUE_LENGTH)
    if (typeof value === 'function' || typeof value === 'symbol')
      throw this.#unencodable(`a ${typeof value} is not data`)
    if (typeof value !== 'object' || value === null) return summary.addPrimitive(value)
    const depth = this.#depths.get(value)
    visit.closesCycle ||= depth !== undefined
    const known = depth === undefined ? this.#results.get(value) : `up ${this.#stack.length - depth}`
    if (known !== undefined) return summary.addObject(known)
    const kind = plainKindOf(value) ?? otherKindOf(value)
    if (kind === 'leaf') summary.addObject(this.#resultOfLeaf(value))
    else if (kind !== 'opaque') this.enter(new Cursor(value, kind))
    else if ('toJSON' in value && typeof value.toJSON === 'function') this.#add(visit, value.toJSON())
    else throw this.#unencodable('it has hidden contents')
  }

  #resultOfLeaf(leaf: object): number {
    const bytes = packState(leaf)
    const cost = Math.ceil(bytes.length / VALUE_LENGTH)
    const summary = new SequenceHash(Object.prototype.toString.call(leaf))
    summary.addPrimitive(createHash('sha256').update(bytes).digest('base64'))
    this.#cost += cost
    if (cost >= REMEMBERED_COST_MIN) this.#results.add(leaf, summary.result)
    return summary.result
  }

  #leave({ cursor, summary, costBefore, closesCycle }: Visit): void {
    const { result } = summary
    this.#stack.pop()
    this.#depths.delete(cursor.container)
    if (closesCycle || this.#cost - costBefore >= REMEMBERED_COST_MIN) this.#results.add(cursor.container, result)
    this.#stack.at(-1)?.summary.addObject(result)
  }

  #unencodable(why: string): Error {
    return unencodable(['state', ...this.#stack.slice(1).flatMap(({ cursor }) => cursor.path)], new TypeError(why))
  }
}

const FLOAT = new DataView(new ArrayBuffer(8))

/** A hash of 53 bits over a sequence of values, such as those of one object. It finds accidents, not forgeries. */
export class SequenceHash {
  #low = 1
  #high = 2

  constructor(tag: string) {
    this.#text(tag)
  }

  get result(): number {
    return (this.#high >>> 11) * 2 ** 32 + (this.#low >>> 0)
  }

  addPrimitive(value: unknown): void {
    if (typeof value === 'number' && !Number.isNaN(value)) return this.#number(value)
    if (typeof value !== 'string') this.#word(-2)
    this.#text(String(value))
  }

  /** Adds another object by its result, or by its distance if it contains this one. */
  addObject(result: number | string): void {
    this.#word(-3)
    this.addPrimitive(result)
  }

  #number(value: number): void {
    FLOAT.setFloat64(0, value)
    this.#word(-1)
    this.#word(FLOAT.getInt32(0))
    this.#word(FLOAT.getInt32(4))
  }

  #text(text: string): void {
    const last = text.length - 1
    this.#word(text.length)
    for (let i = 0; i <= last; i += 2) this.#word(text.charCodeAt(i) | (i < last ? text.charCodeAt(i + 1) << 16 : 0))
  }

  #word(word: number): void {
    const low = Math.imul(this.#low ^ word, 0x9e3779b1)
    const high = Math.imul(this.#high + (low ^ (low >>> 15)), 0x85ebca6b)
    this.#high = high ^ (high >>> 13)
    this.#low = (low + this.#high) | 0
  }
}
