import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { runWorkload } from '../../campaigns/workload.js'
import { WORKLOAD_OF } from '../../campaigns/workloads/index.js'
import { loadRelease } from '../../src/sim/release.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from '../compat/release.js'
import { SOAK } from '../tier.js'

/** A directory with only a package.json. */
function packageOf(version: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-release-'))
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeFileSync(join(dir, 'package.json'), JSON.stringify({ version }))
  return dir
}

test.each(['0.1.0', '0.9.0'])('a build of %s is refused', async version => {
  await expect(loadRelease(packageOf(version))).rejects.toThrow(`it has the version ${version}, but must have`)
})

describe.runIf(hasRelease(PREVIOUS_RELEASE))('the previous release', { tags: 'slow' }, () => {
  test('is the oldest that loads', async () => {
    const { version } = JSON.parse(readFileSync(join(buildRelease(PREVIOUS_RELEASE), 'package.json'), 'utf8'))
    await expect(loadRelease(packageOf('0.0.0'))).rejects.toThrow(`must have ${version} or a later one`)
  })

  test.each(Object.entries(WORKLOAD_OF))('shares a group with this one in %s', async (name, workloadOf) => {
    const size = SOAK ? {} : { messages: { members: 4, seconds: 15, messages: 20 }, steady: { members: 3 } }[name]
    const release = await loadRelease(buildRelease(PREVIOUS_RELEASE))
    expect((await runWorkload(workloadOf({ ...size, release }), 1, SOAK ? 10 : 1)).failed).toEqual([])
  })

  test.each(['state', 'recovery', 'outages', 'feed'] as const)('is replaced on servers with logs in %s', async name => {
    const release = await loadRelease(buildRelease(PREVIOUS_RELEASE))
    const workload = WORKLOAD_OF[name]({ release, servers: 3, logs: true })
    const { failed, figures } = await runWorkload(workload, 1, SOAK ? 40 : 1)
    expect(failed).toEqual([])
    expect(figures['processes of the older release']).toBeGreaterThan(0)
  })
})
