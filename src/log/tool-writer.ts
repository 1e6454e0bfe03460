import type { Retention } from '../base/archive.js'
import type { LogEntry, LogPort } from '../base/ports.js'

export interface ToolWriter {
  /** Resolves when the records are written. */
  write(entries: readonly LogEntry[]): Promise<void>
  /** Syncs and closes the log. */
  finish(): Promise<void>
}

/** Writes to a log that no member uses. @param retention  without it, the kept files are left alone */
export function toolWriter(log: Pick<LogPort, 'start' | 'append' | 'close'>, retention?: Retention): ToolWriter {
  let failure: Error | undefined
  let settle = () => {}
  log.start({
    written: () => settle(),
    synced: () => {},
    full: () => {},
    failsWhenFull: true,
    retention,
    failed: error => {
      failure = error
      settle()
    },
  })
  const check = () => {
    if (failure !== undefined) throw failure
  }
  return {
    async write(entries) {
      const settled = new Promise<void>(resolve => {
        settle = resolve
      })
      log.append(entries, false)
      await settled
      check()
    },
    async finish() {
      await log.close()
      check()
    },
  }
}
