// @module-tag slow

import { expect, test } from 'vitest'
import { SOAK } from '../../tier.js'
import { Story } from './story.js'

const NAMES = [...'abcde']
const SEEDS = Number(process.env.SEEDS ?? (SOAK ? 200 : 15))

/** The lists form a random tree. Of two neighbours in it, only one lists the other. */
function withSparseLists(seed: number): Story {
  const story = new Story({ seed, config: { hasPeers: true } })
  const links = NAMES.slice(1).map((name, i) => {
    const other = NAMES[story.random() % (i + 1)]
    return story.random() % 2 ? name + other : other + name
  })
  const isInView = (from: string, to: string) => story.member(from).view.includes(to)
  story.losing(({ from, to, isMulticast }) => isMulticast && !links.includes(from + to) && !isInView(from, to))
  return story
}

test('members with incomplete lists of peers become one group, in any order of their starts', () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const story = withSparseLists(seed)
    for (const name of NAMES) story.in(story.random() % 2_000, () => story.start(name))
    story.run(2_001)
    const isOne = story.comesTrue(() => story.isOne(...NAMES), 20_000)
    expect(isOne, `seed ${seed}: ${story.summary}`).toBe(true)
    expect(story.faults, `seed ${seed}`).toEqual([])
  }
})

test('members behind address translators stay together, also when the founder has left', () => {
  const story = new Story({ config: { hasPeers: true } })
  const start = (name: string) => {
    const [member] = story.start(name)
    const arrive = member.arrive.bind(member)
    member.arrive = (bytes, { port }, atMs) => arrive(bytes, { address: `192.0.2.${port}`, port }, atMs)
  }
  const staysOne = (...names: string[]) => {
    story.untilOne(...names)
    const { viewKey } = story.member(names[0])
    story.run(5_000)
    expect(names.map(name => story.member(name).viewKey)).toEqual(names.map(() => viewKey))
  }
  for (const name of 'abc') start(name)
  staysOne('a', 'b', 'c')
  story.crash('a')
  staysOne('b', 'c')
  story.crash('b')
  story.untilOne('c')
  start('d')
  staysOne('c', 'd')
  expect(story.faults).toEqual([])
})
