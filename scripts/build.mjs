// Builds dist/ and build/, unless they were built from the same inputs. Even an incremental tsc takes seconds to find
// that out.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { entryPoints } from './entry-points.mjs'

const STAMP = 'dist/.stamp'
const INPUTS = ['src', 'bench', 'scripts', 'package.json', 'package-lock.json', 'tsconfig.json', 'tsconfig.build.json']

function filesAt(path) {
  if (!existsSync(path)) return []
  return statSync(path).isDirectory() ? readdirSync(path).flatMap(name => filesAt(`${path}/${name}`)) : [path]
}

function digestOf(paths) {
  const hash = createHash('sha256')
  for (const file of paths.flatMap(filesAt).sort()) hash.update(`\0${file}\0`).update(readFileSync(file))
  return hash.digest('hex')
}

function run(...args) {
  const { status, error } = spawnSync(process.execPath, args, { stdio: 'inherit' })
  if (error) throw error
  if (status !== 0) process.exit(status ?? 1)
}

/** Copies a declaration file of tsc to dist/, with all that it imports. Users' compilers reach no others. */
function publishDeclarations(path) {
  if (existsSync(`dist/${path}`)) return
  // The generated code has its declarations beside it.
  cpSync(existsSync(path) ? path : `build/types/${path}`, `dist/${path}`)
  for (const [, imported] of readFileSync(`dist/${path}`, 'utf8').matchAll(/(?:from |import\()['"](\.[^'"]+)\.js['"]/g))
    publishDeclarations(join(dirname(path), `${imported}.d.ts`))
}

run('scripts/proto.mjs')
const digest = digestOf(INPUTS)
if (!existsSync(STAMP) || !existsSync('build') || readFileSync(STAMP, 'utf8') !== digest) {
  rmSync(STAMP, { force: true })
  run(
    '--max-semi-space-size=64',
    createRequire(import.meta.url).resolve('typescript/bin/tsc'),
    '-p',
    'tsconfig.build.json',
    // Every `npm ci` builds, and checking would double its time. `npm run typecheck` does that.
    '--noCheck',
  )
  rmSync('dist', { recursive: true, force: true })
  await (await import('./compile.mjs')).compile()
  for (const source of entryPoints.filter(path => path.endsWith('.ts')))
    publishDeclarations(source.replace(/ts$/, 'd.ts'))
  writeFileSync(STAMP, digest)
}
