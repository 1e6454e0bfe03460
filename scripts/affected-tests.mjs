// Maps changed files to the tests of their folders. Paths are relative to the repository, with forward slashes.
import { readdirSync } from 'node:fs'
import { posix, sep } from 'node:path'
import { mutants } from '../test/repo/mutants/mutants.mjs'

const TEST_FILES = readdirSync('test', { recursive: true })
  .filter(name => name.endsWith('.test.ts'))
  .map(name => `test/${name.replaceAll(sep, '/')}`)

/** The paths whose tests are not in the folder of the same name. The first match counts. */
const TESTED_ELSEWHERE = [
  [/\.md$|^docs\//, ['test/repo/docs']],
  [/^examples\//, ['test/system/examples']],
  [/^bench\//, ['test/repo/bench', 'test/system/namespaces']],
  [/^proto\//, ['test/wire']],
  [/^scripts\/|^(package|tsconfig)[^/]*$/, ['test/system/package']],
  [/^src\/log-directory/, ['test/log']],
  [/^src\/(base\/|index\.ts)|^test\/setup\//, ['test/group']],
  [/^test\/system\/field\//, ['test/system/real/field.test.ts']],
]

const testsAt = path => TEST_FILES.filter(file => file === path || file.startsWith(`${path}/`))

/** The tests of a folder below test/, or of the nearest one above it that has some. */
function nearestTests(folder) {
  if (!folder.startsWith('test/')) return []
  const tests = testsAt(folder)
  return tests.length > 0 ? tests : nearestTests(posix.dirname(folder))
}

function testsOfFile(path) {
  const folder = posix.dirname(path)
  const elsewhere = TESTED_ELSEWHERE.find(([pattern]) => pattern.test(path))?.[1]
  // A folder's mutants name the tests of its rules, wherever those are.
  const named = mutants.filter(({ file }) => posix.dirname(file) === folder).flatMap(({ tests }) => tests)
  return [
    ...(elsewhere?.flatMap(testsAt) ?? nearestTests(folder.replace(/^src\//, 'test/'))),
    ...named.flatMap(testsAt),
  ]
}

export const testsOf = paths => [...new Set(paths.flatMap(testsOfFile))].sort()
