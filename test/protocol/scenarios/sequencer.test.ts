import { expect, test } from 'vitest'
import { SOAK } from '../../tier.js'
import { faultsOf, killing, play, type Scenario, sample } from '../adversary/explore.js'
import { causal, safe, total } from './orders.js'

/**
 * All members send in total order, safe messages among them, and at each single packet one of them dies, the sequencer
 * or another: between receiving, ordering and delivering. The packet itself arrives or is lost. The survivors have one
 * sequence, and every safe message of the dead member is in it, in its place.
 */
const sending: Scenario = {
  group: ['a', 'b', 'c', 'd'],
  begin(story, ...members) {
    for (let round = 0; round < 3; round++) {
      for (const [i, member] of members.entries()) {
        member.send(`${round} of ${i}`, null, round === 1 ? safe(total) : total)
        if (i === 3) member.send(`${round}`.padEnd(700, 'x'), null, round === 2 ? safe(total) : total)
        if (i === 1) member.send(`beside ${round}`, null, causal)
      }
      story.run(2)
    }
    story.run(40)
  },
  stay: ['a', 'b', 'c', 'd'],
}

const { packets, faults } = play(sending)

test('undisturbed', () => {
  expect(faults).toEqual([])
})

test.each(['a', 'b', 'd'])('%s dies at any one packet', { tags: 'slow' }, victim => {
  const found = sample(packets, 16).flatMap((at, i) =>
    [[0], []]
      .filter((_, n) => SOAK || n === i % 2)
      .flatMap(copies => faultsOf(packets[at], play(sending, killing(victim, at, copies)), 3_000)),
  )
  expect(found).toEqual([])
})
