import { inspect, types } from 'node:util'
import { checkSignal } from '../../base/async.js'
import { optionError, type TuttiError } from '../../base/errors.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import { checkName } from '../../runtime/options.js'
import { adapterFactoryOf } from '../machines/adapters.js'
import { APPROXIMATE, type StateMachine } from '../machines/contract.js'
import { builtInMachine } from './built-in.js'

const REPLICA_OPTIONS = new Set([
  'initial',
  'apply',
  'snapshot',
  'restore',
  'decoder',
  'expendable',
  'resultsMax',
  'signal',
])
export const CHANGE_OPTIONS = new Set(['id', 'safe', 'signal', 'conditional'])
/** The index of the results doubles in a single turn. */
const RESULTS_LIMIT = 2_000_000

export function checkReplicaOptions(name: string, options: StateMachine<unknown, unknown>): void {
  checkName('the name of the replicated state', name)
  // Recipes and integrations check the user's options, and pass internal ones.
  const isOwn = builtInMachine(name) !== undefined || APPROXIMATE in Object(options)
  if (!isOwn) rejectUnknownOptions('group.replicate', options, REPLICA_OPTIONS)
  const refusal = (need: string): TuttiError => optionError(`the replicated state ${name} needs ${need}`)
  if (typeof options?.initial !== 'function' || typeof options.apply !== 'function')
    throw refusal('the functions `initial` and `apply`')
  for (const key of ['initial', 'apply'] as const)
    if (types.isAsyncFunction(options[key]))
      throw refusal(`an \`${key}\` that is not async, because its promise would become the state`)
  const { resultsMax = 1, signal } = options
  if (!Number.isInteger(resultsMax) || resultsMax < 1 || resultsMax > RESULTS_LIMIT)
    throw refusal(`a \`resultsMax\` that is an integer from 1 to ${RESULTS_LIMIT}, not ${inspect(resultsMax)}`)
  checkSignal(signal)
}

/** Whether the application sends the changes of this state itself, and not through a recipe or an integration. */
export const takesUserOptions = (name: string): boolean =>
  (builtInMachine(name) ?? adapterFactoryOf(name)) === undefined
