import { Option } from 'commander'
import { TuttiError } from 'tutti'
import {
  HeuristicError,
  type Participant,
  type Protocol,
  type Transaction,
  TransactionError,
  type Transactions,
  transactions,
} from 'tutti/transactions'
import { PROTOCOLS } from '../../protocol/commit/decision.js'
import { stringifyJson } from '../json.js'
import { positiveNumber } from '../member-options.js'
import type { CommandOutcome, Fields, Pipe, PipeExtension } from './extension.js'
import { badCommand } from './fields.js'
import { withTimeout } from './timeout.js'

interface TransactionFlags {
  readonly transactions?: string
  readonly participant?: boolean
  readonly protocol?: Protocol
  readonly prepareTimeout?: number
}

/** `transaction` and `outcome`, and with `--participant` the handlers. */
export const transactionsExtension: PipeExtension<TransactionFlags> = {
  ops: {
    transaction: ['parts', 'tx', 'timeoutMs'],
    outcome: ['tx', 'timeoutMs'],
    participants: ['waitFor', 'timeoutMs'],
    vote: ['tx', 'yes', 'reason'],
    done: ['tx', 'error', 'heuristic'],
  },

  addOptions(command) {
    command
      .option('--transactions <name>', 'open the transactions with this name')
      .option('--participant', 'the program takes part in them: events prepare, commit and abort')
      .addOption(new Option('--protocol <name>', 'commit protocol (default: group)').choices(PROTOCOLS))
      .option('--prepare-timeout <ms>', 'vote no after this time (default: 30000)', positiveNumber)
  },

  joinOptions({ transactions, participant, protocol, prepareTimeout }) {
    if (!transactions && (transactions ?? participant ?? protocol ?? prepareTimeout) !== undefined)
      throw new TuttiError(
        'ERR_TUTTI_OPTION',
        '--participant, --protocol and --prepare-timeout need --transactions <name>',
      )
    return {}
  },

  awaitsResponses: ({ participant }) => participant === true,

  open(pipe, { transactions: name, participant, protocol, prepareTimeout: prepareMsMax }) {
    if (name === undefined) return {}
    const program = new ProgramParticipant(pipe)
    const opening = transactions(pipe.group, name, participant ? program : null, { protocol, prepareMsMax })
    opening.then(
      () => pipe.eventNow('transactions', { name }),
      ({ code, message }) => pipe.leaving.aborted || pipe.event('error', { code, message }),
    )
    const operation = (run: (opened: Transactions, fields: Fields, signal: AbortSignal) => Promise<CommandOutcome>) =>
      withTimeout(async (fields, signal) => run(await opening, fields, signal).catch(errorEvent))
    // The API checks the values.
    return {
      operations: {
        transaction: operation(async (opened, { parts, tx }, signal) => {
          const { id, index, token } = await opened.transaction(parts as Fields, {
            id: tx as string | undefined,
            signal,
          })
          return { event: 'committed', tx: id, index, token: String(token) }
        }),
        outcome: operation(async (opened, { tx }, signal) => ({
          event: 'outcome',
          tx,
          outcome: await opened.outcome(tx as string, { signal }),
        })),
        participants: operation(async (opened, { waitFor = [] }, signal) => {
          await opened.waitFor(waitFor as string[], { signal })
          return { event: 'participants', names: opened.participants }
        }),
      },
      responses: { vote: fields => program.vote(fields), done: fields => program.done(fields) },
    }
  },
}

function errorEvent(error: unknown): CommandOutcome {
  if (!(error instanceof TransactionError)) throw error
  const { code, message, id, reason, by } = error
  return { event: 'error', code, message, tx: id, reason, by }
}

/** For each transaction, a function that settles its handler, with an error if it has failed. */
type Prompts = Map<unknown, (error?: Error) => void>

/** Turns the handlers into events, and settles them with the program's responses. */
class ProgramParticipant implements Participant {
  readonly #pipe: Pipe
  readonly #votes: Prompts = new Map()
  readonly #outcomes: Prompts = new Map()

  constructor(pipe: Pipe) {
    this.#pipe = pipe
    pipe.leaving.addEventListener('abort', () => {
      for (const settle of this.#votes.values()) settle(new Error('the program is leaving'))
    })
  }

  prepare(part: unknown, { id }: Transaction): Promise<void> {
    if (this.#pipe.leaving.aborted) throw new Error('the program is leaving')
    // A caller in Node.js can send types that JSON lacks, and a part must not change on its way.
    stringifyJson(part, (_original, value) => {
      const isLossy =
        value instanceof Map || value instanceof Set || (typeof value === 'number' && !Number.isFinite(value))
      if (isLossy) throw new Error('the part has a value that JSON cannot represent')
      return value
    })
    return this.#prompt(this.#votes, 'prepare', { tx: id, part })
  }

  commit({ id }: Transaction): Promise<void> {
    return this.#prompt(this.#outcomes, 'commit', { tx: id })
  }

  abort({ id }: Transaction): Promise<void> {
    // The vote may still be open if it has timed out.
    this.#votes.delete(id)
    return this.#prompt(this.#outcomes, 'abort', { tx: id })
  }

  vote({ tx, yes, reason = 'the program voted no' }: Fields): void {
    if (typeof yes !== 'boolean') throw badCommand('`yes` must be true or false')
    if (typeof reason !== 'string') throw badCommand('`reason` must be a string')
    const settle = this.#votes.get(tx)
    if (settle === undefined) throw badCommand('`tx` must be the id in a `prepare` event that has no vote yet')
    settle(yes ? undefined : new Error(reason))
  }

  done({ tx, error, heuristic }: Fields): void {
    if (heuristic !== undefined && (typeof heuristic !== 'string' || error !== undefined))
      throw badCommand('`heuristic` must be a string, and cannot be combined with `error`')
    if (error !== undefined && typeof error !== 'string') throw badCommand('`error` must be a string')
    const settle = this.#outcomes.get(tx)
    if (settle === undefined)
      throw badCommand('`tx` must be the id in a `commit` or `abort` event that has no `done` yet')
    if (heuristic !== undefined) settle(new HeuristicError(heuristic))
    else settle(error === undefined ? undefined : new Error(error))
  }

  #prompt(prompts: Prompts, event: string, fields: Fields): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#pipe.eventNow(event, fields)
      prompts.set(fields.tx, error => {
        prompts.delete(fields.tx)
        if (error === undefined) resolve()
        else reject(error)
      })
    })
  }
}
