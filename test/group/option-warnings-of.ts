import { warningsOf } from '../warnings/warnings.js'

/** The texts of the TUTTI_UNKNOWN_OPTION warnings that `action` causes. Each appears only once in a process. */
export async function optionWarningsOf(action: () => unknown): Promise<string[]> {
  const earlier = await warningsOf('TUTTI_UNKNOWN_OPTION')
  await action()
  return (await warningsOf('TUTTI_UNKNOWN_OPTION')).slice(earlier.length)
}
