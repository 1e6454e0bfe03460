import { inspect, types } from 'node:util'
import { checkSignal } from '../../base/async.js'
import { optionError, type TuttiError } from '../../base/errors.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import { checkName } from '../../runtime/options.js'
import { adapterFactoryOf } from '../machines/adapters.js'
import { APPROXIMATE, type StateMachine } from '../machines/contract.js'
import { hasPrivateMembers } from '../msgpack/instances.js'
import { builtInMachine } from './built-in.js'

const REPLICA_OPTIONS = new Set([
  'initial',
  'apply',
  'classes',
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
  if (options.classes !== undefined) checkClasses(options.classes, refusal)
  checkSignal(signal)
}

function checkClasses(classes: unknown, refusal: (need: string) => TuttiError): void {
  if (Object.prototype.toString.call(classes) !== '[object Object]' && !types.isModuleNamespaceObject(classes))
    throw refusal(`\`classes\` to be an object such as { Hall, Seat }, not ${inspect(classes, { depth: 0 })}`)
  for (const [key, type] of Object.entries(classes as object)) {
    if (typeof type !== 'function' || Object(type.prototype) !== type.prototype)
      throw refusal(`a class in \`classes.${key}\`, not ${inspect(type, { depth: 0 })}`)
    if (hasPrivateMembers(type.prototype))
      throw refusal(
        `a class without #private members in \`classes.${key}\`, because a snapshot cannot restore them. ` +
          'Make them public, list a stand-in with the methods that restored instances need, or pass `snapshot` and `restore`',
      )
  }
}

/** Whether the application sends the changes of this state itself, and not through a recipe or an integration. */
export const takesUserOptions = (name: string): boolean =>
  (builtInMachine(name) ?? adapterFactoryOf(name)) === undefined
