// @module-tag slow

import { expect, onTestFinished, test, vi } from 'vitest'
import { ReplicaLog } from '../../src/services/replica/log/replica-log.js'
import { loadRelease } from '../../src/sim/release.js'
import { LoggedWorld } from '../setup/logged-world.js'
import { buildRelease, hasRelease, V0_2 } from './release.js'

test.runIf(hasRelease(V0_2))(
  'a member of 0.2 waits while the log is searched for changes that it would skip',
  async () => {
    const { openGroup } = await loadRelease(buildRelease(V0_2))
    const world = new LoggedWorld()
    const { group } = await world.spawn('a')
    const search = vi.spyOn(ReplicaLog.prototype, 'needsAny').mockReturnValue(undefined)
    onTestFinished(() => search.mockRestore())
    const joined = world.launch(
      'old',
      'orders',
      { name: 'old', packetBytes: 512, log: { dir: 'log' }, waiting() {} },
      openGroup,
    )
    await world.run(2_000)
    expect(group.view.members).toHaveLength(1)
    search.mockRestore()
    await world.until(joined)
    expect(group.view.members).toHaveLength(2)
  },
)
