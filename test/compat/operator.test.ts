// @module-tag slow

import { expect, test } from 'vitest'
import { planReform, reformGroup } from '../../src/cli/operator/reforming.js'
import { removeMember } from '../../src/cli/operator/removal.js'
import { loadRelease } from '../../src/sim/release.js'
import { namesIn } from '../setup/logged-world.js'
import { NO_LOG, OperatedWorld } from '../setup/operated-world.js'
import { allowWarnings } from '../warnings/warnings.js'
import { buildRelease, hasRelease, V0_2 } from './release.js'

/** Starts members of 0.2, which have the names in `older`, and then one of this release named z. */
async function mixed(older: string, failureTimeoutMs?: number) {
  const { openGroup } = await loadRelease(buildRelease(V0_2))
  const world = new OperatedWorld()
  for (const name of older)
    await world.until(world.launch(name, 'orders', { name, failureTimeoutMs, waiting() {} }, openGroup))
  const z = await world.spawn('z', { ...NO_LOG, state: undefined, failureTimeoutMs })
  await world.run(500)
  return { world, z, operator: await world.operator() }
}

test.runIf(hasRelease(V0_2))('a member of 0.2 cannot be told to leave, but helps to exclude a silent one', async () => {
  const { world, z, operator } = await mixed('ab', 60_000)
  await expect(world.until(removeMember(operator, 'b', 30_000))).rejects.toThrow(/runs tutti 0.2.0.*stop its process/)
  world.crash('b', { isSilent: true })
  await world.until(removeMember(operator, 'b', 30_000), 10_000)
  expect(namesIn(z)).toEqual(['a', 'z'])
})

test.runIf(hasRelease(V0_2))('a member of 0.2 cannot be the founder, but joins it', async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const { world, operator } = await mixed('abcd')
  await expect(world.until(planReform(operator))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })
  world.cutPower('a', 'b', 'c')
  await world.run(3_000)
  await expect(world.until(planReform(operator, 'd'))).rejects.toThrow(/runs tutti 0.2.0.*group.reform\(\)/)
  const plan = await world.until(planReform(operator))
  expect(plan.ahead).toEqual(['d'])
  expect(await world.until(reformGroup(operator, plan))).toMatchObject({ founder: 'z', members: ['d', 'z'] })
})
