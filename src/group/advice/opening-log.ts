import { abortable } from '../../base/async.js'
import type { LogPort } from '../../base/ports.js'
import type { StartTimer } from '../../log/disk.js'
import type { CheckedOptions } from '../../runtime/options.js'
import { REPORT_AFTER_MS } from '../../runtime/wait-monitor.js'
import { waitingToJoin } from './diagnostics.js'

/**
 * Waits for a log to open, which takes forever on a hung disk. Reports a long wait, and gives up if `options.signal`
 * aborts.
 */
export async function awaitLog(
  opening: Promise<LogPort>,
  options: CheckedOptions,
  timer: StartTimer,
): Promise<LogPort> {
  const listener = Promise.withResolvers<never>()
  const cancel = timer(REPORT_AFTER_MS, () => {
    try {
      waitingToJoin(
        options,
        'log',
        `the log in ${options.log!.dir} is still being read. That is normal for a large log. ` +
          'If the log is small, check its disk',
      )
    } catch (error) {
      listener.reject(error)
    }
  })
  try {
    return await abortable(Promise.race([opening, listener.promise]), options.signal)
  } catch (error) {
    opening.then(log => log.close()).catch(() => {})
    throw error
  } finally {
    cancel()
  }
}
