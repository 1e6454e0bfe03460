import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import packageJson from './package.json' with { type: 'json' }

const at = (path: string) => fileURLToPath(new URL(path, import.meta.url))

/**
 * `npm test` builds first, and tests the build. Node.js loads it without the wrappers of the test runner, which slow simulations down.
 * `npx vitest` tests the sources.
 */
const isBuilt = process.env.npm_lifecycle_event === 'test'
const sourceOf = (built: string) => built.replace('./dist', '.').replace(/js$/, 'ts')

/** The entry points of the package. */
const alias = Object.entries(packageJson.exports).flatMap(([name, entry]) =>
  typeof entry === 'string'
    ? []
    : {
        find: new RegExp(`^tutti${name.slice(1)}$`),
        replacement: at(isBuilt ? entry.default : sourceOf(entry.default)),
      },
)
if (isBuilt) alias.push({ find: /^(?:\.\.\/)+((?:src|bench)\/.*\.js)$/, replacement: at('./dist/$1') })

/**
 * Files with real sockets, processes or timers. They start after all simulations have ended, because a member that gets
 * no CPU for half a second is excluded from its group.
 */
const REAL_TIME = [
  'test/{cli,node,system}/**/*.test.ts',
  'test/compat/{deprecated,old-logs}.test.ts',
  'test/integrations/**/*.test.ts',
  'test/log/{processes,repair,tools}.test.ts',
]

/** Real-time files that keep all cores busy by themselves. They run last, one at a time. */
const EXCLUSIVE = [
  'test/cli/bench*.test.ts',
  'test/compat/rolling-upgrade.test.ts',
  'test/protocol/hostile/attacks.test.ts',
  'test/system/real/{field,group,hostile,load}.test.ts',
]

const STAGES = [
  { name: 'deterministic', include: ['test/**/*.test.ts'], exclude: [...REAL_TIME, ...EXCLUSIVE] },
  { name: 'real-time', include: REAL_TIME, exclude: EXCLUSIVE },
  { name: 'exclusive', include: EXCLUSIVE, fileParallelism: false },
]

const everyStage = {
  // A test replaces an import of src/node.
  server: { deps: { external: [/\/dist\/(src(?!\/node)|bench)\//] } },
  // Simulations allocate much and keep little.
  execArgv: ['--max-semi-space-size=64'],
  // Modules are loaded, and compiled, once a worker and not once a file: that is more than half of all time.
  isolate: false,
  testTimeout: 120_000,
  setupFiles: process.env.MUTANT === '1' ? ['test/repo/mutants/cpu-limit.mjs'] : [],
}

export default defineConfig({
  test: {
    maxWorkers: 2,
    projects: STAGES.map((stage, i) => ({
      resolve: { alias },
      test: { ...everyStage, ...stage, sequence: { groupOrder: i + 1 } },
    })),
  },
})
