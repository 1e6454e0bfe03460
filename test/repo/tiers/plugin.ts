import { readdirSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import type { Plugin } from 'vitest/config'
import type { Reporter, RunnerTestSuite } from 'vitest/node'

/**
 * Leaves the tests of higher tiers out of a run. Vitest's own filter loads their files and reports them as skipped,
 * which would hide the tests that are skipped because the machine lacks something.
 */

/** The test files below `root` that have one of these tags as a whole. */
export const filesLeftOut = (root: string, tags: readonly string[]): string[] =>
  readdirSync(join(root, 'test'), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.test.ts'))
    .map(name => `test/${name.replaceAll(sep, '/')}`)
    .filter(path => tags.includes(/^\/\/ @module-tag (\w+)/.exec(readFileSync(join(root, path), 'utf8'))?.[1] ?? ''))

/** Filters the tests with one of these tags, and removes them from the tree that all reporters read. */
export function tierPlugin(tags: readonly string[]): Plugin {
  const prune = (suite: RunnerTestSuite): void => {
    suite.tasks = suite.tasks.filter(task => !task.tags?.some(tag => tags.includes(tag)))
    for (const task of suite.tasks) if (task.type === 'suite') prune(task)
  }
  return {
    name: 'tier',
    configureVitest({ vitest, project }) {
      project.config.tagsFilter = [...(project.config.tagsFilter ?? []), ...tags.map(tag => `!${tag}`)]
      const pruner: Reporter = {
        onTestModuleCollected: ({ id }) => prune(vitest.state.idMap.get(id) as RunnerTestSuite),
      }
      vitest.config.reporters.unshift(pruner)
    },
  }
}
