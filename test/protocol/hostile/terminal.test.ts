import { expect, test, vi } from 'vitest'
import { report } from '../../../src/cli/exit.js'
import { membersOf, newWorld } from '../../setup/world.js'
import { warningsOf } from '../../warnings/warnings.js'

/** Texts from the network must not control the terminal. */

const TITLE = '\u001b]0;title\u0007'

test('the code of a refusal is printed without control characters', () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  report(Object.assign(new Error('refused'), { code: TITLE }))
  const [[line]] = write.mock.calls
  write.mockRestore()
  expect(line).toBe('tutti: refused (]0;title)\n')
})

test('the warning about a call that waits has no control characters of a name', { tags: 'slow' }, async () => {
  const sim = newWorld()
  await membersOf(sim, [TITLE, 'b'])
  sim.crash(TITLE, { isSilent: true })
  await sim.run(6_000)
  expect((await warningsOf('TUTTI_WAITING'))[0]).toContain('because ]0;title is missing')
})
