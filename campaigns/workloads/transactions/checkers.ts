import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, judge, type WorkloadCheckers } from '../../cluster/checker.js'
import type { Event } from './history.js'

/** What a resource has done with a transaction, or what its caller was told. */
function verdictOf(event: Event): { id: string; outcome: string } | undefined {
  if (event.type === 'committed' || event.type === 'aborted') return { id: event.id, outcome: event.type }
  if (event.type !== 'return' || event.id === undefined || event.result === 'unknown') return undefined
  return { id: event.id, outcome: event.result }
}

/** No transaction both commits and aborts. */
function* atomicCommit(history: readonly Event[]): Generator<Finding> {
  const first = new Map<string, { host: string; outcome: string }>()
  for (const event of history) {
    const verdict = verdictOf(event)
    if (verdict === undefined) continue
    const { id, outcome } = verdict
    const other = first.get(id)
    if (other === undefined) first.set(id, { host: event.host, outcome })
    else if (other.outcome !== outcome)
      yield { process: event.host, atMs: event.atMs, what: `has ${id} ${outcome}, and ${other.host} ${other.outcome}` }
  }
}

/** A transaction commits only after every participant has held its part and voted yes. */
function* commitValidity(history: readonly Event[]): Generator<Finding> {
  const participants = new Map<number | string, readonly string[]>()
  const steps = new Set<string>()
  for (const event of history) {
    if (event.type === 'call') participants.set(event.call, event.participants)
    if (event.type === 'held') participants.set(event.id, participants.get(event.call)!)
    if (event.type === 'held' || event.type === 'yes') steps.add(`${event.type} ${event.id} ${event.host}`)
    const verdict = verdictOf(event)
    if (verdict?.outcome !== 'committed') continue
    const { id } = verdict
    for (const name of participants.get(id) ?? ['any participant'])
      if (!steps.has(`held ${id} ${name}`) || !steps.has(`yes ${id} ${name}`))
        yield { process: event.host, atMs: event.atMs, what: `has ${id} committed before ${name} prepared it` }
  }
}

/**
 * Once all hosts are back, every part is released or reported as lost, every call has returned, and the table is empty.
 */
function* nothingHeld(history: readonly Event[]): Generator<Finding> {
  const held = new Map<string, Finding>()
  const lost = new Set(history.flatMap(event => (event.type === 'lost' ? event.id : [])))
  for (const event of history) {
    const { host } = event
    if (event.type === 'stuck') yield { process: host, what: event.text }
    else if (event.type === 'held' && !lost.has(event.id))
      held.set(`${event.id} ${host}`, { process: host, what: `holds ${event.id} for ever` })
    else if (event.type === 'committed' || event.type === 'aborted') held.delete(`${event.id} ${host}`)
  }
  yield* held.values()
}

/**
 * The group loses an outcome only if a member has continued from a stale copy and warned of that, or if every process
 * has ended that had the transactions open at the time of the call.
 */
function* noNeedlessLoss(history: readonly Event[]): Generator<Finding> {
  if (history.some(({ type }) => type === 'possible loss')) return
  const open = new Set<string>()
  /** By call, and then by id: the hosts whose processes of that time still run. */
  const holders = new Map<number | string, Set<string>>()
  for (const event of history) {
    if (event.type === 'open') open.add(event.host)
    else if (event.type === 'stop') for (const hosts of [open, ...holders.values()]) hosts.delete(event.host)
    else if (event.type === 'call') holders.set(event.call, new Set(open))
    else if (event.type === 'held') holders.set(event.id, holders.get(event.call)!)
    else if (event.type === 'lost') {
      const [holder] = holders.get(event.id) ?? open
      if (holder !== undefined)
        yield {
          process: event.host,
          atMs: event.atMs,
          what: `reports ${event.id} as lost, although ${holder} has a current copy`,
        }
    }
  }
}

function* noErrors(history: readonly Event[]): Generator<Finding> {
  for (const event of history)
    if (event.type === 'error') yield { process: event.host, atMs: event.atMs, what: event.text }
}

export const TRANSACTION_CHECKERS: WorkloadCheckers<readonly Event[]> = {
  'atomic-commit': atomicCommit,
  'commit-validity': commitValidity,
  'nothing-held': nothingHeld,
  'no-needless-loss': noNeedlessLoss,
  'no-errors': noErrors,
}

export const checkTransactions = (history: readonly Event[]): Violation[] =>
  judge(TRANSACTION_CHECKERS, history).violations
