// @module-tag slow

import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import type { LanResult } from 'tutti/bench'
import { expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import { distFile } from '../../../src/base/package-files.js'

test.runIf(whyNoNamespaces() === undefined)(
  'without koffi, data reaches this host and another one, but does not loop back (root)',
  async () => {
    const lan = Lan.of(2)
    onTestFinished(() => lan.remove())
    const rule = 'ip daddr 224.0.0.0/4 udp length > 1300 ip saddr 10.77.0.1 counter'
    for (const host of lan.hosts)
      host.nft('add table t', 'add chain t c { type filter hook input priority 0; }', `add rule t c ${rule}`)
    const args = 'bench lan --members 3 --size 20000 --rate 20 --order causal --warm-up 0.1 --seconds 1 --json'
    const runs = [0, 0, 1].map(host => {
      const [program, ...launch] = [...lan.launcher(host), process.execPath, '--no-addons', distFile('src/cli/main.js')]
      return promisify(execFile)(program, [...launch, ...args.split(' ')])
    })
    const results: LanResult[] = (await Promise.all(runs)).map(({ stdout }) => JSON.parse(stdout))
    for (const result of results) expect(result).toMatchObject({ partial: [], faults: [] })
    const [here, there] = lan.hosts.map(host => Number(/packets (\d+)/.exec(host.sh('nft list chain t c'))![1]))
    expect(there).toBeGreaterThan(100)
    expect(here).toBeLessThan(there / 10)
  },
)
