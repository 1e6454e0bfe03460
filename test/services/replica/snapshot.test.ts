import { runInNewContext } from 'node:vm'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { GraphDecoder } from '../../../src/services/msgpack/graph-reader.js'
import { summarizeGraph } from '../../../src/services/msgpack/graph-summary.js'
import { packGraph } from '../../../src/services/msgpack/graph-writer.js'
import { packState, unpackState } from '../../../src/services/msgpack/index.js'
import { atOnce } from '../../../src/services/msgpack/slices.js'
import { CustomMachine } from '../../../src/services/replica/custom-machine.js'
import { ContentDecoder, snapshotOf } from '../../../src/services/replica/snapshots/snapshot.js'
import { ResultTable } from '../../../src/services/replica/writes/result-table.js'
import { SOAK } from '../../tier.js'

const machineWith = (options = {}) =>
  new CustomMachine('test', { initial() {}, apply() {}, ...options }, { warn: (_, text) => expect.fail(text) })

function decode(bytes: Uint8Array, step = 50_000, machine = machineWith()) {
  const decoder = new ContentDecoder(machine)
  for (let at = 0; at < bytes.length; at += step) decoder.write(bytes.subarray(at, at + step))
  return decoder.end()
}

const encode = (content, machine = machineWith()) => Buffer.concat([...atOnce(snapshotOf(machine, content)).chunks])

const summaryOf = state => atOnce(summarizeGraph(state, true))

const partsOf = node => {
  if (node instanceof Date) return [node.getTime()]
  if (node instanceof Map) return [...node].flat()
  return node instanceof Set ? [...node] : [node.length, ...Object.entries(node).flat()]
}

function nodesOf(root) {
  const nodes = new Set([root])
  for (const node of nodes) for (const part of partsOf(node)) if (typeof part === 'object' && part) nodes.add(part)
  return [...nodes]
}

/** Equal for two graphs only if they have the same values, and share the same objects. */
function shapeOf(root) {
  const nodes = nodesOf(root)
  const refer = part => (nodes.includes(part) ? { node: nodes.indexOf(part) } : part)
  return nodes.map(node => [node.constructor?.name, partsOf(node).map(refer)])
}

const VALUES = [
  ...[undefined, null, -0, 'ä', 2n ** 70n].map(value => () => value),
  ...[Object, Object, Array, Array, Map, Set].map(Type => () => new Type()),
  () => Object.create(null),
  () => new Date(5),
  () => Buffer.from('ab'),
  () => new Float64Array(2),
]

function apply(root, [target, source, slot, isLink]) {
  const nodes = nodesOf(root)
  const node = nodes[target % nodes.length]
  const value = isLink ? nodes[source % nodes.length] : VALUES[source % VALUES.length]()
  const key = ['a', 'b', '__proto__', '3', 'c', 'd'][slot]
  if (node instanceof Date) node.setTime(node.getTime() + 1)
  else if (ArrayBuffer.isView(node)) node[0]++
  else if (node instanceof Map) node.set(slot < 2 ? value : slot, value)
  else if (node instanceof Set) node.delete(value) || node.add(value)
  else if (Array.isArray(node)) node[slot] = value
  else Object.defineProperty(node, key, { value, enumerable: true, configurable: true, writable: true })
}

test('a restored graph behaves like the original under further changes', { tags: 'slow' }, async () => {
  const changes = fc.array(fc.tuple(fc.nat(99), fc.nat(99), fc.nat(5), fc.boolean()), { maxLength: 60, size: 'max' })
  const property = fc.property(changes, changes, fc.integer({ min: 1, max: 99 }), (before, after, step) => {
    const state = { list: [], index: new Map() }
    for (const change of before) apply(state, change)
    const restored = decode(encode({ state }), step).state
    expect(shapeOf(restored)).toEqual(shapeOf(state))
    expect(summaryOf(restored)).toBe(summaryOf(state))
    for (const change of after) for (const each of [state, restored]) apply(each, change)
    expect(shapeOf(restored)).toEqual(shapeOf(state))
  })
  await fc.assert(property, { seed: 1, numRuns: SOAK ? 20_000 : 1_000 })
})

test('a tree has the bytes that earlier releases read', { tags: 'slow' }, async () => {
  const property = fc.property(fc.json(), text => {
    const value = () => JSON.parse(text)
    const state = [value(), new Map([[1, value()]]), new Set([value()]), new Date(1), undefined]
    expect(encode({ state }).equals(packState(state))).toBe(true)
  })
  await fc.assert(property, { seed: 1 })
})

test('a large tree is encoded and summarized in slices, and is a plain value', { tags: 'slow' }, () => {
  const state = new Map(Array.from({ length: 20_000 }, (_, i) => [`key ${i}`, new Set([i, new Map([[i, 'value']])])]))
  for (const slices of [packGraph(state), summarizeGraph(state, true)]) expect([...slices].length).toBeGreaterThan(10)
  const bytes = encode({ state })
  for (const restored of [unpackState(bytes), decode(bytes).state])
    expect(Buffer.compare(packState(restored), packState(state))).toBe(0)
})

test('a snapshot that ends early is refused', () => {
  const shared = Object.assign(Object.create(null), { a: undefined })
  const bytes = encode({ state: [new Map([[shared, shared]]), Array(2)] })
  for (let length = 0; length < bytes.length; length++) expect(() => decode(bytes.subarray(0, length), 1)).toThrow()
})

test('different values have different summaries', () => {
  const primitives = [0, 1, 1n, '1', 0.5, '', 'ab', 'ba', 'a\0', 'a', null, 'null', undefined, true, Number.NaN]
  const values = [...primitives, [], {}, [[]], [1, [2]], [[1], 2], new Date(1), new Date(2), Buffer.from('a')]
  const states = values.flatMap(value => [
    { a: value },
    { b: value },
    ['a', value],
    new Map([['a', value]]),
    new Set([value]),
  ])
  expect(new Set(states.map(summaryOf)).size).toBe(states.length)
})

test('a summary does not visit a large shared object again', () => {
  let state = []
  for (let depth = 0; depth < 20; depth++) state = [state, state]
  expect([...summarizeGraph(state, true)]).toHaveLength(0)
})

test('a chain may be longer than the stack', { tags: 'slow' }, () => {
  const first = { at: 0 }
  for (let at = 1, previous = first; at <= 20_000; at++) {
    const node = { at, previous }
    previous.next = new Map([[0, node]])
    previous = node
  }
  let node = decode(encode({ state: first })).state
  while (node.next?.get(0).previous === node) node = node.next.get(0)
  expect(node.at).toBe(20_000)
})

test('results are restored in their order, however the parts are split', { tags: 'slow' }, () => {
  const results = new ResultTable()
  for (let i = 0; i < 3_000; i++) results.add(packState(`a long key, number ${i}`), packState(i), 2_500)
  const textOf = table => Buffer.concat(table.records).toString('hex')
  const bytes = encode({ state: 1, results })
  for (const step of [7, 4_099, 1e6]) {
    const restored = decode(bytes, step)
    expect([restored.state, restored.results.forgotten, textOf(restored.results)]).toEqual([1, 500, textOf(results)])
  }
  for (const length of [14, 20, 40_000]) expect(() => decode(bytes.subarray(0, length))).toThrow('incomplete')
})

test('a generator sees the state as of the snapshot', () => {
  const machine = machineWith({
    *snapshot(list) {
      for (const byte of [...list]) yield Uint8Array.of(byte)
    },
  })
  const state = [1, 2]
  const { chunks } = atOnce(snapshotOf(machine, { state }))
  state.push(3)
  expect([...Buffer.concat([...chunks])]).toEqual([1, 2])
})

test('a restore without a snapshot gets a tree', () => {
  const shared = {}
  const state = [shared, shared]
  expect(encode({ state }, machineWith({ restore() {} })).equals(packState(state))).toBe(true)
})

const memory = new ArrayBuffer(8)

test.each([
  [new (class Prices extends Map {})(), 'state.x is an instance of Prices'],
  [new URL('http://example.com'), 'state.x is an instance of URL'],
  [Object.create({ inherited: 1 }), 'state.x is an instance of Object'],
  [Object.assign([], { total: 1 }), 'state.x has the extra property total'],
  [{ [Symbol('s')]: 1 }, 'state.x has the extra property Symbol(s)'],
  [[new Uint8Array(memory), new Int32Array(memory)], 'state.x[1] shares its memory with another typed array'],
  [runInNewContext('({ a: [new Map(), new Set(), new Date(), new Int8Array(1)] })'), undefined],
])('what is lost is named (%#)', (x, loss) => {
  expect(atOnce(packGraph({ x })).loss?.split(', which')[0]).toBe(loss)
})

test('a reference to an unknown object is malformed', () => {
  expect(() => new GraphDecoder('graph').write(Buffer.from('9181d40405c40400000001', 'hex'))).toThrow('unknown object')
})
