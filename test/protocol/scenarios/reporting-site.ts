import type { JoinOptions } from 'tutti'
import { Site } from '../../contract/site.js'
import { onAnyHosts } from '../../setup/any-hosts.js'

export interface ReportingSite extends Site {
  /** The reports of losses so far, such as `b TUTTI_POSSIBLE_LOSS`. */
  readonly reports: string[]
}

/** A site whose members have these options, and log their reports of losses. */
export function reportingSite(
  apps: string,
  options: JoinOptions | ((name: string) => JoinOptions) = {},
  seed = 1,
): ReportingSite {
  const reports: string[] = []
  const optionsOf = (name: string): JoinOptions => ({
    ...onAnyHosts(typeof options === 'function' ? options(name) : options),
    logger: {
      info() {},
      warn: ({ code }) => /LOS[ST]|DISCARDED|EXCLUDED|FATE_UNKNOWN/.test(code) && reports.push(`${name} ${code}`),
    },
  })
  return Object.assign(new Site({ title: '', apps, optionsOf }, seed), { reports })
}
