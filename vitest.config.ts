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

export default defineConfig({
  resolve: { alias },
  test: {
    include: ['test/**/*.test.ts'],
    // A test replaces an import of src/node.
    server: { deps: { external: [/\/dist\/(src(?!\/node)|bench)\//] } },
    maxWorkers: 2,
    // Simulations allocate much and keep little.
    execArgv: ['--max-semi-space-size=64'],
    // Modules are loaded, and compiled, once a worker and not once a file: that is more than half of all time.
    isolate: false,
    testTimeout: 120_000,
  },
})
