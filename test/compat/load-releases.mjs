import { join } from 'node:path'
import { createViteServer } from 'vitest/node'

/** Calls `use` with the exports of release.ts, for scripts that run outside the test runner. */
export async function withReleases(use) {
  const server = await createViteServer({ configFile: false, server: { middlewareMode: true, ws: false, watch: null } })
  try {
    return use(await server.ssrLoadModule(join(import.meta.dirname, 'release.ts')))
  } finally {
    await server.close()
  }
}
