// Maps changed files to the tests of their folders. Paths are relative to the repository, with forward slashes.
import { readdirSync } from 'node:fs'
import { posix, sep } from 'node:path'

const TEST_FILES = readdirSync('test', { recursive: true })
  .filter(name => name.endsWith('.test.ts'))
  .map(name => `test/${name.replaceAll(sep, '/')}`)

/** The paths whose tests are not in the folder of the same name. The first match counts. */
const TESTED_ELSEWHERE = [
  [/\.md$|^docs\//, ['test/repo/docs']],
  [/^examples\//, ['test/system/examples']],
  [/^bench\//, ['test/repo/bench', 'test/system/namespaces']],
  [/^campaigns\//, ['test/sim']],
  [/^proto\//, ['test/wire']],
  [/^scripts\/|^(package|tsconfig)[^/]*$/, ['test/system/package']],
  [/^src\/log-directory/, ['test/log']],
  [/^src\/(base\/|index\.ts)|^test\/setup\//, ['test/group']],
  [/^test\/system\/field\//, ['test/system/real/field.test.ts']],
]

/** The folders that are also tested through whole groups. Every match counts. */
const ALSO_TESTED = [
  [/^src\/(protocol\/(engine|membership|multicast|view)|wire)\//, ['test/protocol/engine', 'test/protocol/scenarios']],
  [/^src\/protocol\/(membership|view)\//, ['test/protocol/adversary', 'test/protocol/majority']],
  [/^src\/protocol\/view\//, ['test/protocol/congestion', 'test/protocol/multicast']],
  [/^src\/(protocol\/engine|wire)\//, ['test/protocol/hostile']],
  [/^src\/(protocol\/engine|runtime)\//, ['test/group']],
  [/^src\/(log|protocol\/membership\/restart|services\/(checkpoint|transfer))\//, ['test/protocol/recovery']],
  [/^src\/(services\/[^/]+|runtime\/(event-gate|journal))\.ts$/, ['test/protocol/recovery']],
  [/^src\/(log|cli\/operator|services\/backup)\//, ['test/protocol/operator']],
  [/^src\/services\/(machines|replica)\//, ['test/recipes/map']],
  [/^src\/recipes\/bus/, ['test/integrations/caches.test.ts', 'test/recipes/bus']],
  [/^src\/recipes\/(outages|reporter|shared-listeners)/, ['test/integrations']],
  [/^src\/services\/(feed|requests|responders)\//, ['test/recipes/bus']],
  [/^src\/services\/byzantine\//, ['test/protocol/byzantine']],
  [/^src\/services\/transactions\//, ['test/protocol/commit']],
  [/^src\/integrations\/postgresql\//, ['test/system/real/postgresql.test.ts']],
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
  const further = ALSO_TESTED.flatMap(([pattern, tests]) => (pattern.test(path) ? tests : []))
  return [
    ...(elsewhere?.flatMap(testsAt) ?? nearestTests(folder.replace(/^src\//, 'test/'))),
    ...further.flatMap(testsAt),
  ]
}

export const testsOf = paths => [...new Set(paths.flatMap(testsOfFile))].sort()
