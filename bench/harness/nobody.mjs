/** The ids of an ordinary user and its group. Unlike root, it cannot exceed the system's limits for socket buffers. */
export const NOBODY = 65_534

/** Program and arguments that start a command as that user, in `dir`. Variables of the environment may follow. */
export const asNobodyIn = dir => [
  ...['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'],
  ...['env', '-C', dir],
]
