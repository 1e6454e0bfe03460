import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Builds an earlier release from the git history, for tests that run it beside the current code. */

export const V0_1 = 'ebd9a3f'
export const V0_2 = 'eedddce'
export const V0_3 = '9a62310'
export const V0_4 = '5c63713a'
export const V0_5 = 'b658a424'
export const V0_6 = '5156ad8f'
export const V0_7 = 'c3881548'
export const V0_8 = '91be4f1c'
export const V0_9 = 'd3de22dd'
export const V0_10 = '20ad22b8'
/** The releases whose members share a group with current ones. */
export const RELEASES = [V0_1, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7, V0_8, V0_9, V0_10] as const
export type Release = (typeof RELEASES)[number]
/** The releases that have the option `servers`. */
export const RELEASES_WITH_SERVERS: readonly Release[] = RELEASES.slice(RELEASES.indexOf(V0_3))
/** The release from which most users upgrade. A test names another one only if it is about that one's behaviour. */
export const PREVIOUS_RELEASE: Release = RELEASES.at(-1)!

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Below node_modules, a release finds the installed dependencies, and the test runner loads it untransformed. */
const CACHE = join(ROOT, 'node_modules/.cache/tutti-releases')

/** A shallow clone or a source archive has no release. */
export const hasRelease = (commit: string = PREVIOUS_RELEASE): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0

/** The directory of the built release. The first call takes several seconds. */
export function buildRelease(commit: string = PREVIOUS_RELEASE): string {
  const dir = join(CACHE, commit)
  if (existsSync(dir)) return dir
  if (!hasRelease(commit)) throw new Error(`the git history lacks the release ${commit}: run git fetch --unshallow`)
  mkdirSync(CACHE, { recursive: true })
  const draft = mkdtempSync(`${dir}-`)
  try {
    build(commit, draft)
    renameSync(draft, dir)
  } catch (error) {
    // Another worker may have finished the same build first.
    if (!existsSync(dir)) throw error
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return dir
}

/** The module that a source file of the release has become, such as `src/group/group.js`. */
export function importModule<Module>(path: string, commit: string = PREVIOUS_RELEASE): Promise<Module> {
  const dir = buildRelease(commit)
  return import(/* @vite-ignore */ pathToFileURL(join(dir, isBundled(dir) ? 'build' : 'dist', path)).href)
}

/** An entry point of the release: `await importRelease<typeof import('tutti/map')>('tutti/map', V0_2)`. */
export function importRelease<Module>(entry: string, commit: string = PREVIOUS_RELEASE): Promise<Module> {
  const dir = realpathSync(buildRelease(commit))
  return importModule(relative(join(dir, 'dist'), requireIn(dir).resolve(entry)), commit)
}

/** Since 0.3, dist/ holds a bundle, and build/ the modules. */
const isBundled = (dir: string): boolean => existsSync(join(dir, 'scripts/compile.mjs'))

function build(commit: string, dir: string): void {
  const run = (command: string, ...args: string[]) => execFileSync(command, args, { cwd: dir, encoding: 'utf8' })
  run('git', '-C', ROOT, 'archive', '--output', join(dir, 'source.tar'), commit)
  run('tar', '-xf', 'source.tar')
  if (!sharesDependencies(dir)) run('npm', 'ci', '--ignore-scripts', '--include=dev', '--no-audit', '--no-fund')
  run(process.execPath, 'scripts/proto.mjs')
  if (isBundled(dir)) run(process.execPath, '-e', "import('./scripts/compile.mjs').then(({ compile }) => compile())")
  else {
    run(process.execPath, requireIn(dir).resolve('typescript/bin/tsc'), '-p', 'tsconfig.build.json', '--noCheck')
    run(process.execPath, 'scripts/complete-dist.mjs')
  }
}

function sharesDependencies(dir: string): boolean {
  const [released, current] = [dir, ROOT].map(each => JSON.parse(readFileSync(join(each, 'package.json'), 'utf8')))
  return Object.entries(released.dependencies).every(([name, version]) => current.dependencies[name] === version)
}

const requireIn = (dir: string) => createRequire(join(dir, 'package.json'))
