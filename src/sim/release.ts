import { readFile } from 'node:fs/promises'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readPath } from '../base/input/paths.js'
import { openByzantineMode } from '../group/byzantine.js'
import { openChecked, openGroup, preloadByzantineMode } from '../group/open-group.js'
import { TopicBus } from '../recipes/bus.js'
import { leader } from '../recipes/leader.js'
import { lock } from '../recipes/lock.js'
import { ReplicatedMap } from '../recipes/map.js'
import { runOnce } from '../recipes/run-once.js'
import { shards } from '../recipes/shards.js'
import { transactions } from '../recipes/transactions.js'
import { checkOptions } from '../runtime/options.js'
import { PREVIOUS_RELEASE } from '../wire/release.js'
import { portsForPrevious } from './previous-ports.js'

/** The build of tutti that a simulated application runs. */
export interface Release {
  readonly openGroup: typeof openGroup
  readonly ReplicatedMap: typeof ReplicatedMap
  readonly lock: typeof lock
  readonly leader: typeof leader
  readonly runOnce: typeof runOnce
  readonly shards: typeof shards
  readonly transactions: typeof transactions
  readonly TopicBus: typeof TopicBus
  readonly openChecked: typeof openChecked
  readonly checkOptions: typeof checkOptions
}

export const THIS_RELEASE: Release = {
  openGroup,
  ReplicatedMap,
  lock,
  leader,
  runOnce,
  shards,
  transactions,
  TopicBus,
  openChecked,
  checkOptions,
}

/**
 * What `loadRelease` in another build takes from this one. Later releases depend on this name and on this file's path.
 */
export function exportBuild(): Release {
  preloadByzantineMode(openByzantineMode)
  // A copy, because the simulator tells its own build from a loaded one by identity.
  return { ...THIS_RELEASE }
}

/** The release before this one. No older one can share a group with this build. */
const PREVIOUS_VERSION = `0.${PREVIOUS_RELEASE}.0`

/**
 * Loads another build of tutti.
 * @param dir  the directory of its package.json
 * @throws if it is older than the previous release
 */
export async function loadRelease(dir: string): Promise<Release> {
  try {
    const root = readPath('the directory of a release', dir)
    const { version } = JSON.parse(await readFile(resolve(root, 'package.json'), 'utf8'))
    if (PREVIOUS_VERSION.localeCompare(version, 'en', { numeric: true }) > 0)
      throw new RangeError(`it has the version ${version}, but must have ${PREVIOUS_VERSION} or a later one`)
    const build: Release = (await import(pathToFileURL(resolve(root, 'dist/src/sim/release.js')).href)).exportBuild()
    if (!version.startsWith(`0.${PREVIOUS_RELEASE}.`)) return build
    return {
      ...build,
      openGroup: (name, options, ports) => build.openGroup(name, options, portsForPrevious(ports)),
      openChecked: (options, ports, ...more) => build.openChecked(options, portsForPrevious(ports), ...more),
    }
  } catch (cause) {
    throw new Error(`${dir} is not a build of tutti that this one can run: ${(cause as Error).message}`, { cause })
  }
}
