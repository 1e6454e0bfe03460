import { ABORT_REASONS, PROTOCOLS } from '../../protocol/commit/decision.js'
import { type TableOperation, TransactionTable } from '../../protocol/commit/table.js'
import { bytes, flag, listOf, orNull, text, tupleOf } from '../formats.js'
import { packState, unpackState } from '../msgpack/index.js'
import type { ReplicaOptions } from './contract.js'

export const TRANSACTIONS_PREFIX = 'tutti/tx '

const protocol = (value: unknown): boolean => PROTOCOLS.some(known => known === value)
const abort = tupleOf(value => ABORT_REASONS.some(known => known === value), text, text)
export const isDecision = (value: unknown): boolean => value === 'committed' || abort(value)
const begin = tupleOf(text, text, protocol, listOf(text), bytes)
const chosenBegin = tupleOf(text, text, protocol, listOf(text), bytes, value => value === true)

const FORMATS = new Map<TableOperation[0], (value: unknown) => boolean>([
  ['open', tupleOf(text, text, flag)],
  ['retire', tupleOf(text)],
  ['left', tupleOf(text, text, text)],
  ['begin', value => begin(value) || chosenBegin(value)],
  ['yes', tupleOf(text, listOf(text))],
  ['decide', tupleOf(text, text, isDecision)],
  ['done', tupleOf(text, listOf(text))],
  ['heuristic', tupleOf(text, text, text)],
  ['dismiss', tupleOf(text, text)],
  ['lost', tupleOf(text, text)],
  ['forget', tupleOf(text, text)],
  ['restore', tupleOf(text, text, protocol, text, listOf(text), orNull(isDecision))],
])

export const TRANSACTIONS_MACHINE: ReplicaOptions<TransactionTable, TableOperation[]> = {
  initial: () => new TransactionTable(),
  apply(table, operations, { from, token }): undefined {
    if (!Array.isArray(operations)) return void table.observer?.onMalformed()
    for (const operation of operations) {
      if (FORMATS.get(operation?.[0])?.(operation)) table.apply(operation, from, token)
      else table.observer?.onMalformed()
    }
  },
  noteLoss: table => table.noteLoss(),
  snapshot: table => [packState(table.save())],
  restore: parts => new TransactionTable(unpackState(Buffer.concat(parts))),
}
