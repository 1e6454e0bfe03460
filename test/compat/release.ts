import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/** Builds the previous release from the git history, for tests that run it beside the current code. */

/** 0.11.0, the only release whose members may share a group with current ones. */
export const PREVIOUS_RELEASE = '0796c513'

export const ROOT = fileURLToPath(new URL('../..', import.meta.url))
/** Below node_modules, a release finds the installed dependencies, and the test runner loads it untransformed. */
const CACHE = join(ROOT, 'node_modules/.cache/tutti-releases')

/** A shallow clone or a source archive has no release. */
export const hasRelease = (commit = PREVIOUS_RELEASE): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: ROOT }).status === 0

/** The directory of the built release, or of another commit. The first call takes several seconds. */
export function buildRelease(commit = PREVIOUS_RELEASE): string {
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
export function importModule<Module>(path: string, commit = PREVIOUS_RELEASE): Promise<Module> {
  const dir = buildRelease(commit)
  return import(/* @vite-ignore */ pathToFileURL(join(dir, 'build', path)).href)
}

/** An entry point of the release: `await importRelease<typeof import('tutti/map')>('tutti/map')`. */
export function importRelease<Module>(entry: string, commit = PREVIOUS_RELEASE): Promise<Module> {
  const dir = realpathSync(buildRelease(commit))
  return importModule(relative(join(dir, 'dist'), createRequire(join(dir, 'package.json')).resolve(entry)), commit)
}

function build(commit: string, dir: string): void {
  const run = (command: string, ...args: string[]) => execFileSync(command, args, { cwd: dir, encoding: 'utf8' })
  run('git', '-C', ROOT, 'archive', '--output', join(dir, 'source.tar'), commit)
  run('tar', '-xf', 'source.tar')
  if (!sharesDependencies(dir)) run('npm', 'ci', '--ignore-scripts', '--include=dev', '--no-audit', '--no-fund')
  run(process.execPath, 'scripts/proto.mjs')
  run(process.execPath, '-e', "import('./scripts/compile.mjs').then(({ compile }) => compile())")
}

function sharesDependencies(dir: string): boolean {
  const [released, current] = [dir, ROOT].map(each => JSON.parse(readFileSync(join(each, 'package.json'), 'utf8')))
  return Object.entries(released.dependencies).every(([name, version]) => current.dependencies[name] === version)
}
