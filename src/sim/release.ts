import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { readPath } from '../base/input/paths.js'
import type { Ports } from '../base/ports.js'
import { openByzantineMode } from '../group/byzantine.js'
import { Group } from '../group/group.js'
import { GroupInternals } from '../group/internals.js'
import { openChecked, openGroup, preloadByzantineMode } from '../group/open-group.js'
import { TopicBus } from '../integrations/bus/index.js'
import { leader } from '../recipes/leader.js'
import { lock } from '../recipes/lock.js'
import { ReplicatedMap } from '../recipes/map.js'
import { runOnce } from '../recipes/run-once.js'
import { shards } from '../recipes/shards.js'
import { transactions } from '../recipes/transactions.js'
import type { JoinOptions } from '../runtime/join-options.js'
import { checkOptions } from '../runtime/options.js'
import { PACKAGE_VERSION } from '../wire/survey.js'

/** The build of tutti that a simulated application runs. */
export interface Release {
  readonly openGroup: typeof openGroup
  readonly ReplicatedMap: typeof ReplicatedMap
  readonly lock: typeof lock
  readonly leader: typeof leader
  readonly runOnce: typeof runOnce
  /** @internal */
  readonly shards?: typeof shards
  /** @internal */
  readonly transactions?: typeof transactions
  /** @internal */
  readonly TopicBus?: typeof TopicBus
  /** @internal */
  readonly openChecked?: typeof openChecked
  /** @internal */
  readonly checkOptions?: typeof checkOptions
  /**
   * @internal What the current release has and this build lacks: options of `join` and of `log`, methods of a group,
   *   a map and a bus, and recipes.
   */
  readonly lacks?: ReadonlySet<string>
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
export function exportBuild(): Build {
  preloadByzantineMode(openByzantineMode)
  return { ...THIS_RELEASE, Group, GroupInternals, version: PACKAGE_VERSION }
}

/** Releases before 0.3 have a module for each source file. */
const MODULES = ['group/group', 'group/open-group', 'recipes/map', 'recipes/lock', 'recipes/leader', 'recipes/run-once']
/** Not every release has these. The bus of 0.1 is a recipe. */
const LATER_MODULES = ['recipes/transactions', 'recipes/bus', 'integrations/bus/index', 'runtime/options']

/**
 * Loads another build of tutti.
 * @param dir  the directory of its package.json
 */
export async function loadRelease(dir: string): Promise<Release> {
  try {
    const build = await importBuild(readPath('the directory of a release', dir))
    const [theirs, ours] = await Promise.all([build, exportBuild()].map(abilitiesOf))
    return { ...build, lacks: new Set(ours.filter(name => !theirs.includes(name))) }
  } catch (cause) {
    throw new Error(`${dir} is not a build of tutti with maps and locks: ${(cause as Error).message}`, { cause })
  }
}

async function importBuild(dir: string): Promise<Build> {
  const pathOf = (name: string): string => resolve(dir, `dist/src/${name}.js`)
  const load = (path: string) => import(pathToFileURL(path).href)
  if (existsSync(resolve(dir, 'dist/chunks'))) {
    // The `exportBuild` of 0.3 leaves out `shards`.
    const { shards } = await load(pathOf('recipes/shards'))
    return { shards, ...(await load(pathOf('sim/release'))).exportBuild() }
  }
  const paths = [...MODULES.map(pathOf), ...LATER_MODULES.map(pathOf).filter(existsSync)]
  return Object.assign({}, ...(await Promise.all(paths.map(load))))
}

type Build = Release & {
  /** Absent before 0.10. */
  readonly version?: string
  readonly Group: typeof Group
  /** Before 0.7, its members are those of `Group`. So both go by the name `group` in `Release.lacks`. */
  readonly GroupInternals?: { readonly prototype: object }
}

/** @internal What a build has, by the names in `Release.lacks`. */
export async function abilitiesOf(build: Build): Promise<string[]> {
  // Every release lists the options that it knows when it refuses an unknown one, and then only closes its ports.
  const known = (options: object): Promise<string[]> =>
    build.openGroup('probe', options as JoinOptions, { network: { close() {} } } as Ports).then(
      () => [],
      ({ message }: Error) => /known (?:options )?are (.*)/.exec(message)?.[1].split(', ') ?? [],
    )
  return [
    ...(await known({ unknown: true })),
    ...(await known({ log: { unknown: true } })).map(name => `log.${name}`),
    ...membersOf(build.Group.prototype).map(name => `group.${name}`),
    ...membersOf(build.GroupInternals?.prototype ?? null).map(name => `group.${name}`),
    ...membersOf(build.ReplicatedMap.prototype).map(name => `map.${name}`),
    ...membersOf(build.TopicBus?.prototype ?? null).map(name => `bus.${name}`),
    ...Object.keys(build),
  ]
}

/** The names of an object's properties, with the inherited ones. */
const membersOf = (object: object | null): string[] =>
  object === null ? [] : [...Object.getOwnPropertyNames(object), ...membersOf(Object.getPrototypeOf(object))]
