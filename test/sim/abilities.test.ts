import { expect, test } from 'vitest'
import { NAMES } from '../../src/sim/abilities.js'
import { abilitiesOf, exportBuild } from '../../src/sim/release.js'

// An older build can lack only what the current one has. After a rename, all builds would seem to have the ability.
test('the current build has every name by which the simulator recognizes an ability', async () => {
  const names = await abilitiesOf(exportBuild())
  expect(Object.values(NAMES).filter(name => !names.includes(name))).toEqual([])
})
