import { expect, test } from 'vitest'
import { ballotOf } from '../../../src/protocol/paxos/ballot.js'
import { byTier } from '../../tier.js'
import { Story } from '../scenarios/story.js'
import { control } from './forge.js'

const STEP = 2 ** 20

const exhaustion = ['used up the rounds', ['a', 'b', 'c'], 2 ** 16] as const

// Any process can join, so this attacker forges no address.
test.each([...byTier([], [exhaustion]), ['taken the coordinator far ahead of the others', ['a'], 3] as const])(
  'a group excludes a member that has %s and has vanished',
  (_, victims, steps) => {
    const story = new Story()
    story.group('a', 'b', 'c')
    const [x] = story.start('x')
    story.untilOne('a', 'b', 'c', 'x')
    story.vanishes('x')
    const { view, self } = x.engine
    story.losing(({ to }) => to === 'x')
    for (let step = 1; step <= steps; step++) {
      const [packet] = control('test', { prepare: { ballot: ballotOf(step * STEP, 3) } }, { tag: view.tag, rank: 3 })
      for (const name of victims) story.member(name).arrive(packet, self.endpoint)
    }
    expect(story.untilOne('a', 'b', 'c')).toBeLessThan(15_000)
  },
)
