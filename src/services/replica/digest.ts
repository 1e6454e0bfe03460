import { createHash } from 'node:crypto'
import type { TurnBudget } from '../../runtime/turn-budget.js'
import { MAP_MACHINE, type MapEntries } from '../machines/map.js'
import type { MapCapture } from '../machines/map-entries.js'
import { packState } from '../msgpack/index.js'
import type { Copy } from './copy.js'
import { CustomMachine } from './custom-machine.js'
import { stepsOf } from './machine.js'
import { restore } from './snapshot.js'

const DIGEST_DIGITS = 16
/** A longer description of an object is replaced by its hash. */
const TEXT_LENGTH_MAX = 256

/** The other states are tutti's own, and have parts that differ from member to member. */
export const isComparable = ({ machine }: Copy): boolean =>
  machine instanceof CustomMachine || machine.apply === MAP_MACHINE.apply

/** The digest of the copy as it is at this call. */
export async function digestOf(copy: Copy, budget: TurnBudget): Promise<string> {
  const { machine } = copy
  const hash = createHash('sha256')
  const add = async (parts: Iterable<Uint8Array>): Promise<void> => {
    for (const part of parts) {
      hash.update(part)
      if (budget.spend(stepsOf(part))) await budget.renewed()
    }
  }
  if (!(machine instanceof CustomMachine)) await add(packedEntries((copy.state as MapEntries).capture()))
  else if (machine.snapshot !== undefined) await add(copy.snapshot(true).chunks)
  else {
    const { state, results } = await restore(machine, copy.snapshot(true).chunks, budget)
    hash.update(await describeGraph([state], budget))
    await add(results?.records ?? [])
  }
  return hash.digest('hex').slice(0, DIGEST_DIGITS)
}

/** Without their timers, which each member keeps by its own clock. */
function* packedEntries({ keys, entries, size, isRemoved }: MapCapture): Generator<Uint8Array> {
  for (const [i, entry] of entries.entries())
    if (size === keys.length || !isRemoved(entry)) yield packState([keys[i] ?? null, entry.value, entry.index])
}

interface Visit {
  readonly object: object
  readonly parts: Iterator<unknown>
  text: string
}

/**
 * Describes the values in a graph, but not which of them are shared. That differs between correct copies: once a member
 * has restored a snapshot, its state has both a clone of a constant and the constant itself.
 */
async function describeGraph(root: object, budget: TurnBudget): Promise<string> {
  /** The description of each object, or its depth while it is being visited. */
  const known = new Map<unknown, string | number>()
  const stack: Visit[] = []
  const enter = (object: object): void => {
    known.set(object, stack.length)
    stack.push({ object, parts: partsOf(object), text: Object.prototype.toString.call(object) })
  }
  const append = (text: string): void => {
    const visit = stack.at(-1)!
    visit.text += `${text.length}:${text}`
    if (visit.text.length > TEXT_LENGTH_MAX) visit.text = createHash('sha256').update(visit.text).digest('base64')
  }
  for (enter(root); ; ) {
    const { object, parts, text } = stack.at(-1)!
    const { done, value } = parts.next()
    if (done) {
      if (stack.length === 1) return text
      stack.pop()
      known.set(object, text)
      append(text)
    } else if (typeof value !== 'object' || value === null) append(`${typeof value} ${String(value)}`)
    else {
      const seen = known.get(value)
      if (seen === undefined) enter(value)
      else append(typeof seen === 'string' ? seen : `up ${stack.length - seen}`)
    }
    if (budget.spend()) await budget.renewed()
  }
}

function* partsOf(object: object): Generator<unknown> {
  if (ArrayBuffer.isView(object) || object instanceof ArrayBuffer || object instanceof Date)
    yield createHash('sha256').update(packState(object)).digest('base64')
  else if (Array.isArray(object) || object instanceof Set) yield* object
  else for (const entry of object instanceof Map ? object : Object.entries(object)) yield* entry
}
