// @module-tag slow

import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { SERVER, SERVERS, Site } from '../protocol/relay/site.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from './release.js'

allowWarnings(...FAULT_WARNINGS)

describe.runIf(hasRelease())(`relaying beside ${PREVIOUS_RELEASE} (git history)`, () => {
  test('begins once the last server is upgraded', async () => {
    const { openGroup } = await loadRelease(buildRelease())
    const site = new Site()
    for (const name of SERVERS) await site.add(name, SERVER, openGroup)
    await site.addClients(['p', 'q'])
    for (const name of SERVERS) {
      await site.leave(name)
      await site.add(name, SERVER)
      await site.run(2_000)
    }
    site.separate(['p', 'q'])
    expect(await site.longestRequestMs(() => site.run(10_000))).toBeLessThan(1_500)
    expect([site.excluded, site.groups.p.stats().relayed]).toEqual([[], ['q']])
  })

  test('goes on when an old client joins that reaches everybody', async () => {
    const { openGroup } = await loadRelease(buildRelease())
    const site = await new Site().addServers()
    site.separate(['p', 'q'])
    await site.addClients(['p', 'q'])
    await site.add('old', { voter: false }, openGroup)
    await site.until(site.groups.p.send('hello'))
    expect(await site.longestRequestMs(() => site.run(10_000))).toBeLessThan(10)
    expect([site.excluded, site.logs.old]).toEqual([[], ['p: hello']])
  })
})
