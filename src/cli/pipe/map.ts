import { isDeepStrictEqual } from 'node:util'
import { TuttiError } from 'tutti'
import { ReplicatedMap, type WriteOptions } from 'tutti/map'
import { abortable } from '../../base/async.js'
import { parseJson } from '../json.js'
import { plain, toJson } from '../values.js'
import type { Fields, Pipe, PipeExtension } from './extension.js'
import { badCommand, rejectUnknownFields, stringOf } from './fields.js'
import { withTimeout } from './timeout.js'

interface MapFlags {
  readonly map?: string
  readonly watch?: string | true
}

type Operation = (map: ReplicatedMap<unknown>, fields: Fields, signal: AbortSignal) => Promise<object>

const WRITE_FIELDS: readonly string[] = ['ttl', 'ephemeral', 'timeoutMs']
const UPDATE_FIELDS: ReadonlySet<string> = new Set(['key', 'previous', 'value'])

/** The commands, by `op`. The API checks their values, and each one ends with a `result` event. */
const OPERATIONS: Readonly<Record<string, Operation>> = {
  get: async (map, fields) => {
    const key = keyOf(fields)
    return { found: map.has(key), value: plain(map.peek(key)), ...map.lifetimeOf(key) }
  },
  set: async (map, fields, signal) => {
    await map.set(keyOf(fields), valueIn(fields), { ...lifetimeIn(fields), signal })
    return {}
  },
  add: async (map, fields, signal) => ({
    added: await map.add(keyOf(fields), valueIn(fields), { ...lifetimeIn(fields), signal }),
  }),
  increment: async (map, fields, signal) => ({
    value: await map.increment(keyOf(fields), fields.by as number | undefined, { ...lifetimeIn(fields), signal }),
  }),
  updateMany,
  delete: async (map, fields, signal) => {
    if (!('if' in fields)) return map.delete(keyOf(fields), { signal }).then(() => ({}))
    return {
      deleted: await map.delete(keyOf(fields), { if: value => printsAs(value, fields.if), signal }),
    }
  },
  sync: (map, _, signal) => map.sync({ signal }).then(() => ({})),
}

/** One shared map, with JSON values. */
export const mapExtension: PipeExtension<MapFlags> = {
  ops: {
    get: ['key', 'timeoutMs'],
    set: ['key', 'value', ...WRITE_FIELDS],
    add: ['key', 'value', ...WRITE_FIELDS],
    increment: ['key', 'by', ...WRITE_FIELDS],
    updateMany: ['entries', ...WRITE_FIELDS],
    delete: ['key', 'if', 'timeoutMs'],
    sync: ['timeoutMs'],
  },

  addOptions(command) {
    command
      .option('--map <name>', 'open the shared map with this name')
      .option('--watch [prefix]', 'write its entries and their changes as events')
  },

  joinOptions({ map, watch }) {
    if (map === '' || (map === undefined && watch !== undefined))
      throw new TuttiError('ERR_TUTTI_OPTION', 'pass the name of a map: --map <name>')
    return {}
  },

  open(pipe, { map: name, watch }) {
    if (name === undefined) return {}
    const opening = ReplicatedMap.open(pipe.group, name)
    let followed: Promise<void> | undefined
    opening
      .then(map => {
        pipe.eventNow('map', { name })
        if (watch !== undefined) followed = follow(map, watch === true ? '' : watch, pipe)
        return followed
      })
      .catch(({ code, message }) => pipe.leaving.aborted || pipe.event('error', { code, message }))
    let opened: ReplicatedMap<unknown> | undefined
    let waiting = 0
    const operation = (run: Operation) =>
      withTimeout(async (fields, signal) => {
        // A command must not overtake those that still wait for the map.
        if (opened === undefined || waiting > 0) {
          waiting++
          try {
            opened = await abortable(opening, signal)
          } finally {
            waiting--
          }
        }
        return { event: 'result', ...(await run(opened, fields, signal)) }
      })
    const operations = Object.fromEntries(Object.entries(OPERATIONS).map(([op, run]) => [op, operation(run)]))
    return { operations, flushed: () => followed }
  },
}

/** A program cannot pass a callback, so it states the values from which it has computed the new ones. */
async function updateMany(map: ReplicatedMap<unknown>, fields: Fields, signal: AbortSignal): Promise<object> {
  const updates = updatesIn(fields)
  const keys = updates.map(keyOf)
  let found: object[] | undefined
  const conflict = new Error('an entry has another value')
  const change = (values: unknown[]): unknown[] => {
    if (updates.every(({ previous }, i) => printsAs(values[i], previous))) return updates.map(({ value }) => value)
    found = keys.map((key, i) => ({ key, value: plain(values[i]) }))
    throw conflict
  }
  try {
    await map.updateMany(keys, change, { ...lifetimeIn(fields), signal })
    return { updated: true }
  } catch (error) {
    if (error !== conflict) throw error
    return { updated: false, entries: found }
  }
}

/** A program knows a value only as `get` prints it, and a number in JavaScript may print like an exact integer. */
const printsAs = (value: unknown, given: unknown): boolean => isDeepStrictEqual(printed(value), printed(given))
const printed = (value: unknown): unknown => (value === undefined ? undefined : parseJson(toJson(value)))

function updatesIn({ entries }: Fields): Fields[] {
  if (!Array.isArray(entries) || !entries.every(each => typeof each === 'object' && each !== null))
    throw badCommand('`entries` must be an array of objects with `key`, and optionally `previous` and `value`')
  for (const entry of entries) rejectUnknownFields('`entries`', entry, UPDATE_FIELDS)
  return entries
}

async function follow(map: ReplicatedMap<unknown>, prefix: string, pipe: Pipe): Promise<void> {
  for await (const { type, key, value, previous, cause } of map.watch({ prefix, initial: true })) {
    pipe.eventNow('entry', { type, key: plain(key), value: plain(value), previous: plain(previous), cause })
    // Meanwhile the watcher merges changes, so a slow reader costs bounded memory.
    await pipe.drained()
  }
}

const keyOf = (fields: Fields): string => stringOf(fields, 'key')

function valueIn({ value }: Fields): unknown {
  if (value === undefined) throw badCommand('`value` is missing')
  return value
}

const lifetimeIn = ({ ttl, ephemeral }: Fields): WriteOptions => ({ ttl, ephemeral }) as WriteOptions
