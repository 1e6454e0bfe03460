import { inspect, isDeepStrictEqual, types } from 'node:util'
import { classNameOf } from '../../services/msgpack/instances.js'
import { describePath } from '../../services/msgpack/writer.js'

interface Pair {
  readonly a: unknown
  readonly b: unknown
  readonly key: string | number
  readonly parent: Pair | undefined
}

/** Describes a place at which two states have different values. It does not matter which objects they share. */
export function differenceOf(state: unknown, other: unknown): string | undefined {
  const compared = new Map<object, Set<object>>()
  const pairs: Pair[] = [{ a: state, b: other, key: 'state', parent: undefined }]
  for (const pair of pairs) {
    const { a, b } = pair
    if (Object.is(a, b) || (typeof a === 'function' && typeof b === 'function')) continue
    if (!isObject(a) || !isObject(b) || classNameOf(a) !== classNameOf(b)) return describe(pair)
    if (compared.get(a)?.has(b)) continue
    compared.getOrInsertComputed(a, () => new Set()).add(b)
    if (types.isDate(a) || ArrayBuffer.isView(a) || types.isArrayBuffer(a)) {
      if (!isDeepStrictEqual(a.valueOf(), b.valueOf())) return describe(pair)
      continue
    }
    const [left, right] = [partsOf(a), partsOf(b)]
    if (Array.isArray(left) && left.length !== right.length) return describe(pair)
    for (const key of new Set([...Object.keys(left), ...Object.keys(right)]))
      pairs.push({ a: left[key], b: right[key], key: /^\d{1,15}$/.test(key) ? Number(key) : key, parent: pair })
  }
  return undefined
}

const isObject = (value: unknown): value is object => typeof value === 'object' && value !== null

const partsOf = (object: object): Record<string, unknown> =>
  (types.isMap(object) || types.isSet(object) ? [...object] : object) as Record<string, unknown>

function describe(pair: Pair): string {
  const path: (string | number)[] = []
  for (let at: Pair | undefined = pair; at !== undefined; at = at.parent) path.push(at.key)
  const show = (value: unknown): string =>
    inspect(value, { depth: 0, maxArrayLength: 5, maxStringLength: 60, breakLength: Number.POSITIVE_INFINITY })
  return `${describePath(path.reverse())} is ${show(pair.a)} instead of ${show(pair.b)}`
}
