// Which commands the pipe has, and which fields each of them takes.
import { unknownName } from '../../base/unknown-options.js'
import { type IsNumber, mayHaveLargeInteger, parseJson } from '../json.js'
import type { Fields, OpFields } from './extension.js'
import { EXTENSIONS } from './extensions.js'
import { badCommand, rejectUnknownFields } from './fields.js'

const CORE: OpFields = {
  send: ['data', 'order', 'safe', 'durable'],
  tell: ['to', 'data'],
  snapshot: ['request', 'data', 'after'],
  checkpoint: ['data', 'after'],
  stats: [],
  reform: [],
  leave: [],
}

/** The fields of each command, by `op`. */
const KNOWN: ReadonlyMap<string, ReadonlySet<string>> = new Map(
  [CORE, ...EXTENSIONS.map(({ ops }) => ops)]
    .flatMap(ops => Object.entries(ops))
    .map(([op, fields]) => [op, new Set(['op', 'id', ...fields])]),
)

export const OPS: ReadonlySet<string> = new Set(KNOWN.keys())

/** The fields in which `null` is a value. In all others, it means that the field is absent. */
const NULLABLE: ReadonlySet<string> = new Set(['value', 'if', 'data', 'parts'])
/** The fields that may contain any JSON of the program. */
const CARRIERS: readonly string[] = [...NULLABLE, 'entries', 'meta']

/**
 * Parses a line, and drops the fields that are `null`. Many languages write a missing value in that way.
 * @throws TuttiError unless the line is a JSON object
 */
export function fieldsOf(line: string): Fields {
  let fields: Record<string, unknown>
  try {
    fields = JSON.parse(line)
  } catch {
    throw badCommand('the line is not valid JSON')
  }
  if (typeof fields !== 'object' || fields === null || Array.isArray(fields))
    throw badCommand('a command must be a JSON object, such as {"op":"send","data":"hello"}')
  for (const name in fields) if (fields[name] === null && !isNullable(fields.op, name)) fields[name] = undefined
  return fields
}

const isNullable = (op: unknown, name: string): boolean =>
  NULLABLE.has(name) && KNOWN.get(op as string)?.has(name) === true

/**
 * Returns the `op` of a command.
 * @throws TuttiError if there is no such command, or if the command does not take one of the fields
 */
export function checkOp(fields: Fields): string {
  const { op } = fields
  if (typeof op !== 'string') throw badCommand('`op` must be the name of a command, such as "send"')
  const known = KNOWN.get(op)
  if (known === undefined) throw badCommand(unknownName('command', op, OPS))
  rejectUnknownFields(`the command ${op}`, fields, known)
  return op
}

/** The fields of `line`, with large integers in the program's own values read exactly. */
export function withExactIntegers(fields: Fields, line: string, isNumber?: IsNumber): Fields {
  if (!mayHaveLargeInteger(line)) return fields
  const exact = parseJson(line, isNumber) as Fields
  const carriers = CARRIERS.filter(name => fields[name] !== undefined)
  return { ...fields, ...Object.fromEntries(carriers.map(name => [name, exact[name]])) }
}
