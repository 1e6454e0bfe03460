import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openGroup } from '../group/open-group.js'
import { leader } from '../recipes/leader.js'
import { lock } from '../recipes/lock.js'
import { ReplicatedMap } from '../recipes/map.js'
import { runOnce } from '../recipes/run-once.js'

/** The code that a simulated application runs. */
export interface Release {
  readonly openGroup: typeof openGroup
  readonly ReplicatedMap: typeof ReplicatedMap
  readonly lock: typeof lock
  readonly leader: typeof leader
  readonly runOnce: typeof runOnce
}

export const THIS_RELEASE: Release = { openGroup, ReplicatedMap, lock, leader, runOnce }

const MODULES = ['group/open-group', 'recipes/map', 'recipes/lock', 'recipes/leader', 'recipes/run-once']

/** Loads another build of tutti. @param dir  the directory of its package.json */
export async function loadRelease(dir: string): Promise<Release> {
  const load = (name: string) => import(pathToFileURL(resolve(dir, `dist/src/${name}.js`)).href)
  try {
    return Object.assign({}, ...(await Promise.all(MODULES.map(load))))
  } catch (cause) {
    throw new Error(`${dir} is not a build of tutti with maps and locks: ${(cause as Error).message}`, { cause })
  }
}
