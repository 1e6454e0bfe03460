import { expect, test } from 'vitest'
import { NEVER } from '../../../src/protocol/membership/failure/failure-detector.js'
import { haveDiedFirst } from '../../../src/protocol/membership/quorum/survivor.js'

// The senior may not have received the withdrawal, and may then exclude the junior earlier than its echo has promised.
test.each([
  [1_400, false],
  [1_600, true],
])(
  'an echo %i ms after the junior of two has withdrawn a suspicion lets it continue alone: %s',
  (afterMs, continues) => {
    const refusedAtMs = Float64Array.of(10_100, NEVER)
    const detector = { suspects: new Set([0]), refusedAtMs, clearedAtMs: 10_000 - afterMs, resumedAtMs: NEVER }
    const outlook = { self: 1, voters: [0, 1], detector, silenceMs: 1_500, reachedAtMs: () => 10_000 }
    expect(haveDiedFirst(outlook, 11_000)).toBe(continues)
  },
)
