import { TuttiError } from '../../base/errors.js'
import { isServed } from '../../wire/served.js'
import type { AgreedView } from '../../wire/view-codec.js'
import { builtInMachine } from './built-in.js'

/** Refuses a state for which a member without a log would wait forever, because no server can compute it. */
export function checkServable(name: string, view: AgreedView): void {
  if (!isServed(view) || builtInMachine(name) !== undefined) return
  const problem = `the replicated state ${JSON.stringify(name)} needs application code at a server, and \`tutti serve\` runs none`
  throw new TuttiError(
    'ERR_TUTTI_UNSUPPORTED',
    `${problem}: use a map, or a second group in which the application votes`,
  )
}
