// @module-tag slow

import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { SERVER, SERVERS, Site } from '../protocol/relay/site.js'
import { World } from '../setup/world.js'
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

  // q sends little to the hosts that it does not hear. So p hears q, but misses the reports in which q suspects p.
  test.each([5, 9, 13])(
    'is off beside an old server, where a client that cannot confirm a suspicion stalls no view change; seed %i',
    async seed => {
      const { openGroup } = await loadRelease(buildRelease())
      const clients = [...'pqrstuv']
      const world = new World({ seed, peers: true }, { failureTimeoutMs: 3_000 })
      for (const name of 'ab') await world.add(name, { servers: 3 })
      await world.add('c', { servers: 3 }, openGroup)
      for (const name of clients) await world.add(name, { voter: false })
      for (const from of clients) for (const to of clients) if (from !== to && from + to !== 'qp') world.cut(from, to)
      for (const name of clients) world.groups[name].send('hello', { safe: true }).catch(() => {})
      // The exclusions can take two view changes.
      await world.run(10_000)
      expect(world.groups.a.view.members.map(({ name }) => name).toSorted()).toEqual(['a', 'b', 'c', 'p'])
    },
  )
})
