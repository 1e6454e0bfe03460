// Builds dist/ and build/, unless they were built from the same inputs.
import { createHash } from 'node:crypto'
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { entryPoints } from './entry-points.mjs'
import { runNode } from './run-node.mjs'

const STAMP = 'dist/.stamp'
const INPUTS = [
  'src',
  'bench',
  'campaigns',
  'scripts',
  'package.json',
  'package-lock.json',
  'tsconfig.json',
  'tsconfig.build.json',
]

function filesAt(path) {
  if (!existsSync(path)) return []
  return statSync(path).isDirectory() ? readdirSync(path).flatMap(name => filesAt(`${path}/${name}`)) : [path]
}

function digestOf(paths) {
  const hash = createHash('sha256')
  for (const file of paths.flatMap(filesAt).sort()) hash.update(`\0${file}\0`).update(readFileSync(file))
  return hash.digest('hex')
}

/** Copies a declaration file of tsc to dist/, with all that it imports. Users' compilers reach no others. */
function publishDeclarations(path) {
  if (existsSync(`dist/${path}`)) return
  // The generated code has its declarations beside it.
  cpSync(existsSync(path) ? path : `build/types/${path}`, `dist/${path}`)
  for (const [, imported] of readFileSync(`dist/${path}`, 'utf8').matchAll(/(?:from |import\()['"](\.[^'"]+)\.js['"]/g))
    publishDeclarations(join(dirname(path), `${imported}.d.ts`))
}

await import('./proto.mjs')
const digest = digestOf(INPUTS)
if (!existsSync(STAMP) || !existsSync('build') || readFileSync(STAMP, 'utf8') !== digest) {
  for (const folder of ['dist', 'build/types']) rmSync(folder, { recursive: true, force: true })
  await Promise.all([
    // Every `npm ci` builds, so checking the types is left to `npm run typecheck`.
    runNode('node_modules/typescript/bin/tsc', '-p', 'tsconfig.build.json', '--noCheck'),
    import('./compile.mjs').then(({ compile }) => compile()),
  ])
  for (const source of entryPoints.filter(path => path.endsWith('.ts')))
    publishDeclarations(source.replace(/ts$/, 'd.ts'))
  writeFileSync(STAMP, digest)
}
