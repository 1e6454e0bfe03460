import { expect, test } from 'vitest'
import { tooManyVoters } from '../../src/group/advice/option-warnings.js'

const adviceFor = (voters: number, clients: number) =>
  tooManyVoters({
    logged: false,
    members: [...Array(voters).fill({ voter: true }), ...Array(clients).fill({ voter: false, role: 'non-voter' })],
  } as never)

test('the advice to set `votersMax` counts only the members that send heartbeats', () => {
  expect(adviceFor(3, 100)).toBeUndefined()
  expect(adviceFor(32, 1)).toBeUndefined()
  expect(adviceFor(33, 0)).toMatch(/^all 33 members/)
  expect(adviceFor(33, 100)).toMatch(/^33 members/)
})
