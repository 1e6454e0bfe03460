import { deepStrictEqual } from 'node:assert'
import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { copyValue, pack, packChange, packState, unpack, unpackState } from '../../src/services/msgpack/index.js'
import { byTier } from '../tier.js'
import { nested, oldPack, oldUnpack, values } from './values.js'

const forAll = <T>(inputs: fc.Arbitrary<T>, check: (input: T) => void) =>
  fc.assert(
    fc.property(inputs, input => void check(input)),
    { seed: 1, numRuns: byTier(250, 1_000, 10_000) },
  )

function outcome(call: () => unknown): unknown {
  try {
    return [call()]
  } catch {
    return 'fails'
  }
}

class Money {
  readonly currency = 'EUR'
  readonly #cents = 5
  cents(): number {
    return this.#cents
  }
}

describe('a packed value', () => {
  test('comes back as it went in', { tags: 'slow' }, async () => {
    await forAll(values(undefined), value => deepStrictEqual(unpackState(Buffer.from(packState(value))), value))
    expect(copyValue(new Date(Number.NaN)).getTime()).toBeNaN()
  })

  test('counts by its kind if it is from another realm', () => {
    const value = runInNewContext(
      '[{}, new Map([[1, new Set([2])]]), new Date(5), Float32Array.of(1), Uint8Array.of(1)]',
    )
    deepStrictEqual(copyValue(value), [
      {},
      new Map([[1, new Set([2])]]),
      new Date(5),
      Float32Array.of(1),
      Uint8Array.of(1),
    ])
  })

  test('has the JSON form of an instance, or else its fields', () => {
    class Point {
      x = 1
      toJSON() {
        return 'point'
      }
    }
    class Price extends Money {
      toJSON() {
        return unpack(pack(this.cents()))
      }
    }
    const instances = [new Point(), new (class {})(), Object.create(null), new URL('urn:a'), new Price()]
    deepStrictEqual(copyValue(instances), ['point', {}, {}, 'urn:a', 5])
  })

  class User {
    name = 'Ann'
    hash = 'x1'
    toJSON() {
      return { name: this.name }
    }
  }

  test('lacks what `toJSON` hides, at any place, except in a snapshot', () => {
    const shown = { name: 'Ann' }
    const around = (user: unknown) => ({ user, list: [user], byKey: new Map([[1, user]]), all: new Set([user]) })
    for (const encode of [pack, packChange]) deepStrictEqual(unpack(encode(around(new User()))), around(shown))
    deepStrictEqual(unpack(packState(new User())), { name: 'Ann', hash: 'x1' })
  })

  test('follows the `toJSON` of a plain object or a collection, but not that of a date or of bytes', () => {
    const toJSON = () => 'hidden'
    const kept = () => [new Date(5), Buffer.from([1]), Uint8Array.of(1)]
    const hiding = [{ hash: 1 }, [1], new Map([[1, 2]]), new Set([1])].map(each => Object.assign(each, { toJSON }))
    deepStrictEqual(copyValue(hiding), Array(4).fill('hidden'))
    deepStrictEqual(copyValue(kept().map(each => Object.assign(each, { toJSON }))), kept())
  })

  test('ignores a `toJSON` that was added to a built-in prototype', () => {
    for (const { prototype } of [Object, Array, Map, Set]) {
      Object.defineProperty(prototype, 'toJSON', { value: () => 'polyfill', configurable: true })
      const value = { list: [new Map([[1, new Set([2])]])] }
      const copy = copyValue(value)
      Reflect.deleteProperty(prototype, 'toJSON')
      deepStrictEqual(copy, value)
    }
  })

  test('calls a `toJSON` once if it returns its own object or a copy', () => {
    function itself(this: object) {
      return this
    }
    function copy(this: object) {
      return { ...this, hash: undefined }
    }
    deepStrictEqual(copyValue({ n: 1, toJSON: itself }), { n: 1 })
    deepStrictEqual(copyValue({ n: 1, hash: 2, toJSON: copy }), { n: 1 })
    const cyclic = { toJSON: itself, self: {} }
    cyclic.self = cyclic
    expect(() => pack(cyclic)).toThrow('circular')
  })

  const cycle: unknown[] = []
  cycle.push(cycle)
  const refused = [
    () => {},
    Symbol(),
    Promise.resolve(),
    new Error(),
    /a/,
    new WeakMap(),
    new Money(),
    new URLSearchParams('a=1'),
    Object('a'),
    [].values(),
    cycle,
    nested(5_000),
  ]
  test.each([...refused.keys()])('is refused with the path of the part that would be lost: %i', i => {
    expect(() => pack({ user: { 'a b': [0, refused[i]] } })).toThrow('cannot encode user["a b"][1]')
    expect(() => pack(Symbol())).toThrow('cannot encode the value: a symbol is not data')
  })

  test('shares no memory with its message', () => {
    const bytes = Buffer.from(pack([Buffer.of(1, 2), Uint8Array.of(1, 2), Int8Array.of(1, 2)]))
    const parts = [...unpack<Uint8Array[]>(bytes), ...unpackState<Uint8Array[]>(bytes)]
    bytes.fill(0)
    for (const { buffer } of parts) expect([...new Uint8Array(buffer)]).toEqual([1, 2])
  })

  test('is not decoded from malformed bytes', { tags: 'slow' }, async () => {
    await forAll(values(), value => expect(() => unpack(pack(value).subarray(0, -1))).toThrow('incomplete'))
    for (const hex of ['c1', '0000', 'ddffffffff', '81c000', '81d4040fc400', 'd50190', `${'91'.repeat(9_999)}00`])
      expect(() => unpack(Buffer.from(hex, 'hex'))).toThrow('cannot decode')
  })
})

describe('release 0.1', () => {
  test('wrote bytes that keep their meaning, or stay undecodable', { tags: 'slow' }, async () => {
    await forAll(values(undefined).map(oldPack), bytes =>
      deepStrictEqual(
        outcome(() => unpackState(bytes)),
        outcome(() => oldUnpack(bytes)),
      ),
    )
  })

  test('encodes ordinary values alike', { tags: 'slow' }, () => {
    for (const size of [0, 1, 15, 16, 31, 32, 255, 256, 65_535, 65_536]) {
      const list = Array.from({ length: size }, (_, i) => -i)
      const items = [undefined, ...list.slice(1)]
      const value = [items, { ...items }, new Set(items), 'x'.repeat(size), Buffer.alloc(size), new Date(size)]
      deepStrictEqual(pack(value), oldPack(value))
      deepStrictEqual(unpack(pack(value)), oldUnpack(oldPack(value)))
    }
  })
})
