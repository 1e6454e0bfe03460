import { inspect } from 'node:util'
import { type Group, TuttiError } from 'tutti'
import { abortable, checkSignal } from '../base/async.js'
import { AsyncScope } from '../base/async-scope.js'
import { notConstructible, optionError } from '../base/errors.js'
import { refuseForeignGroup } from '../base/foreign-group.js'
import { rejectMisspeltOptions, rejectUnknownOptions } from '../base/unknown-options.js'
import { type Outcome, PROTOCOLS } from '../protocol/commit/decision.js'
import { describe, type PendingTransaction } from '../protocol/commit/entry.js'
import type { TransactionManager } from '../services/transactions/manager.js'
import type {
  Committed,
  Participant,
  TransactionOptions,
  TransactionsOptions,
  WaitOptions,
} from '../services/transactions/types.js'
import { checkFunction } from './arguments.js'

export type { AbortReason, Outcome, Protocol } from '../protocol/commit/decision.js'
export type { Heuristic, PendingTransaction } from '../protocol/commit/entry.js'
export {
  type Committed,
  HeuristicError,
  type Participant,
  type Transaction,
  TransactionError,
  type TransactionOptions,
  type TransactionsOptions,
  type WaitOptions,
} from '../services/transactions/types.js'

const OPTIONS = new Set(['protocol', 'prepareMsMax', 'signal'])
const TRANSACTION_OPTIONS = new Set(['id', 'signal'])
const WAIT_OPTIONS = new Set(['signal'])

/**
 * Opens the transactions with that name: changes to the resources of several members that take effect at all of them or
 * at none.
 * @param participant  this member's resource. Without one, the member can only call transactions
 */
export async function transactions<Part = unknown>(
  group: Group | Promise<Group>,
  name: string,
  participant?: Participant<Part> | null,
  options: TransactionsOptions = {},
): Promise<Transactions> {
  rejectUnknownOptions('transactions', options, OPTIONS)
  const { protocol = 'group', prepareMsMax = 30_000, signal } = options
  if (!PROTOCOLS.includes(protocol)) throw wrong(`protocol must be one of ${PROTOCOLS.join(', ')}`, protocol)
  if (!Number.isFinite(prepareMsMax) || prepareMsMax <= 0)
    throw wrong('prepareMsMax must be a positive number', prepareMsMax)
  checkText('the name of the transactions', name)
  checkSignal(signal)
  if (participant !== undefined && participant !== null) {
    for (const handler of ['prepare', 'commit', 'abort'] as const)
      checkFunction(participant[handler], `participant.${handler}`)
    if (participant.recover !== undefined) checkFunction(participant.recover, 'participant.recover')
    if (participant.resource !== undefined) checkText('participant.resource', participant.resource)
    rejectMisspeltOptions('participant', participant, { recover: 'function', resource: 'string' })
  }
  const member = await abortable(group, signal)
  if (member?.internals?.commitService === undefined) throw wrong('transactions need a group from join()', member)
  refuseForeignGroup(member)
  const scope = JSON.stringify([member.name, name, member.self.name])
  const settings = { name, scope, participant: participant ? scoped(participant) : undefined, protocol, prepareMsMax }
  return new Transactions(await member.internals.commitService.open(settings, signal))
}

/** The transactions of one name at this member; `transactions` creates it. */
export class Transactions {
  readonly name: string
  readonly #manager: TransactionManager

  /** @internal */
  constructor(manager: TransactionManager) {
    if (manager?.table === undefined) throw notConstructible('Transactions', 'await transactions(group, name)')
    this.name = manager.name
    this.#manager = manager
  }

  /** Names of the members that a transaction can name now. */
  get participants(): string[] {
    return [...this.#manager.table.members.keys()].filter(name => this.#manager.isParticipant(name))
  }

  /**
   * Resolves when the transaction is committed; the participants' `commit` handlers may still be running. The signal
   * requests an abort, and the call waits up to two more seconds for the outcome.
   * @param parts  each participant's part, by its name
   */
  transaction(parts: Readonly<Record<string, unknown>>, options?: TransactionOptions): Promise<Committed> {
    try {
      const isRecord = typeof parts === 'object' && parts !== null && !(Symbol.iterator in parts)
      const names = isRecord ? Object.keys(parts) : []
      if (names.length === 0) throw wrong('parts must be an object with a part for each participant', parts)
      const signal = signalOf('transaction', options, TRANSACTION_OPTIONS)
      return this.#manager.transaction(names, Object.values(parts), idOf(options), signal)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /**
   * Resolves when that transaction is decided. Rejects with ERR_TUTTI_FATE_UNKNOWN if the group has no record of it,
   * and with ERR_TUTTI_HEURISTIC if a participant has reported that it cannot carry out the outcome.
   */
  async outcome(id: string, options?: WaitOptions): Promise<Outcome> {
    checkText('the id of a transaction', id)
    return this.#manager.outcome(id, signalOf('outcome', options))
  }

  /** Resolves when all of these members are participants. */
  async waitFor(names: readonly string[], options?: WaitOptions): Promise<void> {
    if (!Array.isArray(names)) throw wrong('waitFor needs an array of names', names)
    for (const name of names) checkText('the name of a participant', name)
    return this.#manager.waitFor([...names], signalOf('waitFor', options))
  }

  /** The unfinished transactions of all members, oldest first. For display: act only on the result of `outcome`. */
  pending(): PendingTransaction[] {
    return [...this.#manager.table.entries.values()].map(describe)
  }

  /** Gives up on a member that will never return. Resolves to the number of pending transactions that needed it. */
  async forget(name: string, options?: WaitOptions): Promise<number> {
    checkText('the name of a member', name)
    return this.#manager.forget(name, signalOf('forget', options))
  }

  /** Finishes a transaction with a heuristic outcome, after its data has been repaired. */
  async dismiss(id: string, options?: WaitOptions): Promise<void> {
    checkText('the id of a transaction', id)
    return this.#manager.dismiss(id, signalOf('dismiss', options))
  }

  /** Stops taking part. Waits up to `prepareMsMax` for this member's running transactions. */
  close(): Promise<void> {
    const error = new TuttiError('ERR_TUTTI_LEFT', `this member has closed the transactions ${this.name}`)
    return this.#manager.drain(error, this.#manager.settings.prepareMsMax)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** The participant, with handlers that run in the context of this call. */
const scoped = <Part>(participant: Participant<Part>): Participant<Part> => ({
  get resource() {
    return participant.resource
  },
  ...new AsyncScope().methodsOf(participant, 'prepare', 'commit', 'abort', 'recover'),
})

const wrong = (rule: string, value: unknown): TuttiError =>
  optionError(`${rule}, not ${inspect(value, { depth: 0, maxStringLength: 60 })}`)

function checkText(what: string, value: unknown): void {
  if (typeof value !== 'string' || value === '') throw wrong(`${what} must be a string that is not empty`, value)
}

function idOf(options: TransactionOptions | undefined): string | undefined {
  const id = options?.id
  if (id === undefined || (typeof id === 'string' && /^[ -~]{1,128}$/.test(id))) return id
  throw wrong('id must be a string of 1 to 128 printable ASCII characters', id)
}

function signalOf(call: string, options: WaitOptions = {}, known = WAIT_OPTIONS): AbortSignal | undefined {
  rejectUnknownOptions(call, options, known)
  checkSignal(options.signal)
  return options.signal
}
