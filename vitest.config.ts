import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import packageJson from './package.json' with { type: 'json' }
import { filesLeftOut, tierPlugin } from './test/repo/tiers/plugin.js'
import { FULL, SOAK, TAGS, TAGS_LEFT_OUT } from './test/tier.js'

const at = (path: string) => fileURLToPath(new URL(path, import.meta.url))

/**
 * `npm test` builds first, and tests the modules in build/. Node.js loads them without the wrappers of the test runner,
 * which slow simulations down. `npx vitest` tests the sources. Either way, child processes run the bundle in dist/.
 */
const isBuilt = process.env.npm_lifecycle_event === 'test'
const builtOf = (bundled: string) => bundled.replace('./dist', './build')
const sourceOf = (bundled: string) => bundled.replace('./dist', '.').replace(/js$/, 'ts')

const entryPoints = (moduleOf: (bundled: string) => string) =>
  Object.entries(packageJson.exports).flatMap(([name, entry]) =>
    typeof entry === 'string'
      ? []
      : { find: new RegExp(`^tutti${name.slice(1)}$`), replacement: at(moduleOf(entry.default)) },
  )
const alias = entryPoints(isBuilt ? builtOf : sourceOf)
if (isBuilt) alias.push({ find: /^(?:\.\.\/)+((?:src|bench|campaigns)\/.*\.js)$/, replacement: at('./build/$1') })

/**
 * Files with real sockets, processes or timers. They start after all simulations have ended, because a member that gets
 * no CPU for half a second is excluded from its group. .ci/run overlaps the two, and lowers the simulations' priority.
 */
const REAL_TIME = [
  'test/{cli,node,system}/**/*.test.ts',
  'test/compat/{byzantine-backups,byzantine-logs,format-5,format-6,format-8,format-9*,format-10,log-formats,old-logs,payloads}.test.ts',
  'test/compat/everyday/programs.test.ts',
  'test/integrations/**/*.test.ts',
  'test/log/{backup,processes,repair,tools}.test.ts',
  'test/repo/bench/document.test.ts',
  'test/sim/command.test.ts',
]

/** Real-time files that keep all cores busy by themselves. They run last, one at a time. */
const EXCLUSIVE = [
  'test/compat/byzantine-upgrade.test.ts',
  'test/compat/rolling-upgrade.test.ts',
  'test/protocol/hostile/attacks.test.ts',
  'test/system/drill/campaign.test.ts',
  'test/system/real/{group,hostile,large-group,load,relay-load,scaling}.test.ts',
]

const HOUR_MS = 3_600_000
/** In .ci/run a simulation may get no CPU until the other stages have ended, so no test sets a limit of its own. */
const CAMPAIGN_LIMITS = { testTimeout: (SOAK ? 24 : 1) * HOUR_MS, hookTimeout: HOUR_MS }

const STAGES = [
  {
    name: 'deterministic',
    include: ['test/**/*.test.ts'],
    exclude: [...REAL_TIME, ...EXCLUSIVE],
    provide: { isRealTime: false },
    ...(FULL && CAMPAIGN_LIMITS),
  },
  // The quick ones mostly wait.
  { name: 'real-time', include: REAL_TIME, exclude: EXCLUSIVE, maxWorkers: FULL ? 2 : 3 },
  { name: 'exclusive', include: EXCLUSIVE, fileParallelism: false },
]

/** Starts the longest files first, so that no stage ends with one worker idle. A fresh clone has no timings to go by. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification) =>
      /(seeds|real\/faults|field|package|old-logs)\.test\.ts$/.test(moduleId) ? 0 : 1
    return (await super.sort(files)).toSorted((a, b) => rank(a) - rank(b))
  }
}

/**
 * Quick tests end before most optimized code has paid for itself: by default, compiling it takes a third of their CPU
 * time. The other tiers run the code as users do.
 */
const LESS_OPTIMIZATION = ['--max-inlined-bytecode-size-cumulative=200', '--max-optimized-bytecode-size=1500']

const leftOut = filesLeftOut(at('.'), TAGS_LEFT_OUT)

const everyStage = {
  tags: TAGS,
  // A test replaces an import of src/node.
  server: { deps: { external: [/\/build\/(src(?!\/node)|bench|campaigns)\//, /\/dist\/(src|bench|chunks)\//] } },
  // Simulations allocate much and keep little.
  execArgv: ['--max-semi-space-size=64', ...(FULL ? [] : LESS_OPTIMIZATION)],
  // Modules are loaded, and compiled, once a worker and not once a file: that is more than half of all time.
  isolate: false,
  testTimeout: 120_000,
  // Hooks start servers and delete installed packages, which takes long on a busy disk.
  hookTimeout: 120_000,
  // The default of one second is less than a process needs to start on a busy machine.
  expect: { poll: { timeout: 60_000, interval: 20 } },
  setupFiles: [
    'test/repo/tiers/cpu-time.ts',
    'test/warnings/guard.ts',
    ...(process.env.MUTANT === '1' ? ['test/repo/mutants/cpu-limit.mjs'] : []),
  ],
  provide: { isRealTime: true },
}

/**
 * The integrations once more, with the lowest version of each peer dependency and of aedes. They run from the sources,
 * because no alias reaches the imports of a built module.
 */
const lowestPeers = {
  plugins: [tierPlugin(TAGS_LEFT_OUT)],
  resolve: {
    alias: [
      ...entryPoints(sourceOf),
      ...['aedes', ...Object.keys(packageJson.peerDependencies)].map(name => ({
        find: name,
        replacement: `${name}-lowest`,
      })),
    ],
  },
  test: {
    ...everyStage,
    name: 'lowest-peers',
    include: [
      'test/integrations/{mqemitter,mqtt-faults,mqtt-order,peer-versions}.test.ts',
      'test/integrations/socket.io/{adapter,edges}.test.ts',
      'test/system/real/postgresql.test.ts',
    ],
    sequence: { groupOrder: STAGES.length + 1 },
  },
}

export default defineConfig({
  test: {
    maxWorkers: 2,
    sequence: { sequencer: LongestFirst },
    projects: [
      ...STAGES.map((stage, i) => ({
        plugins: [tierPlugin(TAGS_LEFT_OUT)],
        resolve: { alias },
        test: {
          ...everyStage,
          ...stage,
          exclude: [...(stage.exclude ?? []), ...leftOut],
          sequence: { groupOrder: i + 1 },
        },
      })),
      ...(FULL ? [lowestPeers] : []),
    ],
  },
})
