import type { Ports } from '../base/ports.js'
import { overriding } from './overriding.js'

/**
 * A simulated member of the previous release gets the ports of this build. This fills in what it does not tell them:
 * it keeps every message in its history, and trusts every time record.
 */
export function portsForPrevious(ports: Ports): Ports {
  const { log } = ports
  if (log?.archive === undefined) return ports
  const { archive } = log
  return {
    ...ports,
    log: overriding(log, {
      archive: overriding(archive, { indexAtTime: ms => archive.indexAtTime(ms, Number.POSITIVE_INFINITY) }),
      start(handler) {
        const retention = handler.retention && { ...handler.retention, isReadable: () => true }
        log.start(overriding(handler, { retention }))
      },
    }),
  }
}
