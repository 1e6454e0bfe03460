// `npm run mutants [-- PART OF A NAME OR PATH ...]` applies each mutant to a copy of the build, and prints the first test
// that fails. It exits with 1 if a mutant survives. `--every N` takes a sample, which `--offset K` shifts. `--quick`
// uses only the tests of `npm test`.
import {
  cpSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { transformSync } from 'esbuild'
import { createVitest } from 'vitest/node'
import { mutants } from './mutants.mjs'

const root = join(import.meta.dirname, '../../..')
const COPIED = [
  'src',
  'bench',
  'campaigns',
  'scripts',
  'dist',
  'build',
  'test',
  'proto',
  'examples',
  'docs',
  'README.md',
  'package.json',
  'tsconfig.json',
  'vitest.config.ts',
]
/** The quick tests of these folders are tried if a mutant passes its own `tests`. test/repo would notice the edit. */
const FALLBACK = readdirSync(join(root, 'test')).flatMap(name => (name === 'repo' ? [] : `test/${name}/`))

function copyBuild() {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'tutti-mutants-')))
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
  for (const name of COPIED) cpSync(join(root, name), join(folder, name), { recursive: true })
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'))
  // Tests with an earlier release are skipped without the history.
  symlinkSync(join(root, '.git'), join(folder, '.git'))
  return folder
}

function mutate({ name, file, find, replace }) {
  const parts = readFileSync(join(root, file), 'utf8').split(find)
  if (parts.length !== 2) throw new Error(`mutant "${name}": its text must occur once in ${file}`)
  const code = parts.join(replace)
  // Throws on a syntax error.
  transformSync(code, { loader: 'ts', sourcefile: `mutant "${name}"` })
  return code
}

async function startTier(FULL) {
  const env = { FULL, SOAK: '' }
  Object.assign(process.env, env, { npm_lifecycle_event: 'test', MUTANT: '1' })
  const options = { env, watch: false, cache: false, bail: 1, maxWorkers: 1, reporters: [{}] }
  const vitest = await createVitest(options)
  await vitest.standalone()
  return vitest
}

/** Runs the files at each path in a new worker, up to the first failure. Returns it, or undefined if all tests pass. */
async function firstFailure(vitest, paths) {
  for (const path of paths) {
    const files = await vitest.globTestSpecifications([path])
    if (files.length === 0) continue
    const { unhandledErrors } = await vitest.runTestSpecifications(files)
    for (const { testModule } of files) {
      if (testModule?.state() !== 'failed') continue
      const file = relative(copy, testModule.moduleId)
      const [test] = testModule.children.allTests('failed')
      const [error] = test?.result().errors ?? testModule.errors()
      return { vitest, path: file, what: test?.fullName ?? error?.message, error }
    }
    const [error] = unhandledErrors
    if (error) return { vitest, path, what: error.cause?.message ?? error.message, error }
  }
}

/** Applies the mutant to the copy, and returns the first failure that it causes. */
async function failureWith({ file, code, tests }) {
  const write = async text => {
    writeFileSync(file, text)
    await compileModules([file])
    for (const vitest of tiers) vitest.invalidateFile(join(copy, 'build', file.replace(/ts$/, 'js')))
  }
  const original = readFileSync(file)
  await write(code)
  let failure = await firstFailure(quick, tests)
  // Only child processes run the bundle, which takes longer to build than most tests take to run.
  const needsBundle = failure === undefined
  if (needsBundle) {
    await bundle()
    failure = (await firstFailure(tiers.at(-1), tests)) ?? (await firstFailure(quick, FALLBACK))
  }
  await write(original)
  if (needsBundle) await bundle()
  return failure
}

const { values, positionals: parts } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    every: { type: 'string', default: '1' },
    offset: { type: 'string', default: '0' },
  },
  allowPositionals: true,
})
const chosen = mutants
  .filter(({ name, file }) => parts.length === 0 || parts.some(part => name.includes(part) || file.includes(part)))
  .filter((_, i) => (i + Number(values.offset)) % Number(values.every) === 0)
  .map(mutant => ({ ...mutant, code: mutate(mutant) }))
if (chosen.length === 0) throw new Error(`no mutant matches ${parts.join(' or ')}`)

const copy = copyBuild()
process.chdir(copy)
const { bundle, compileModules } = await import(pathToFileURL(join(copy, 'scripts/compile.mjs')).href)
const quick = await startTier('')
const tiers = values.quick ? [quick] : [quick, await startTier('1')]

const catchers = new Map(tiers.map(vitest => [vitest, new Set()]))
let caught = 0
for (const mutant of chosen) {
  const failure = await failureWith(mutant)
  if (failure === undefined) {
    console.log(`SURVIVED  ${mutant.name}`)
  } else if (['ReferenceError', 'SyntaxError'].includes(failure.error?.name)) {
    console.log(`INVALID   ${mutant.name}\n          ${failure.error.message}`)
  } else {
    caught++
    catchers.get(failure.vitest).add(failure.path)
    console.log(`caught    ${mutant.name}\n          ${failure.path}: ${failure.what} (${failure.error?.name})`)
  }
}

// A test that fails anyway would catch every mutant.
let broken
for (const [vitest, paths] of catchers) {
  broken ??= await firstFailure(vitest, paths)
  await vitest.close()
}
if (broken) console.log(`INVALID   a test fails without a mutant\n          ${broken.path}: ${broken.what}`)
else console.log(`${caught} of ${chosen.length} mutants caught`)
process.exit(caught === chosen.length && !broken ? 0 : 1)
