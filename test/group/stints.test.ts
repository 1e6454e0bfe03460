// @module-tag slow

import type { Group, JoinOptions } from 'tutti'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { allowWarnings, guardedLogger } from '../warnings/warnings.js'

async function trio(options: JoinOptions = {}): Promise<[Simulation, Group]> {
  const sim = new Simulation({ seed: 1 })
  const groups: Group[] = []
  for (const name of 'abc') groups.push(await sim.join('g', { name, logger: guardedLogger(), ...options }))
  for (const group of groups) group.on('stream', stream => stream.on('error', () => {}).resume())
  await sim.run(3_000)
  return [sim, groups[0]]
}

const isolate = (sim: Simulation) => sim.partition(['a'], ['b', 'c'])

const ENDS: [string, JoinOptions, (sim: Simulation, a: Group) => unknown][] = [
  ['the death of the others', {}, sim => ['b', 'c'].map(name => sim.crash(name))],
  ['a fork', { partition: 'continue' }, isolate],
  [
    'reform()',
    {},
    async (sim, a) => {
      isolate(sim)
      await sim.run(4_000)
      a.reform()
    },
  ],
  [
    'reform() in a listener',
    {},
    async (sim, a) => {
      isolate(sim)
      await sim.run(4_000)
      a.once('told', () => a.reform())
      void a.tell(a.self, 'now')
    },
  ],
]

test.each(ENDS)('work that begins in the view after %s goes on', async (_, options, end) => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const [sim, a] = await trio(options)
  const seen: string[] = []
  a.on('view', ({ members }) => {
    if (members.length > 1 || a.view.members.length > 1) return
    seen.push(a.signal.aborted ? 'aborted' : 'begun')
    a.signal.addEventListener('abort', () => seen.push('aborted'))
    const stream = a.createWriteStream()
    stream.on('error', ({ message }) => seen.push(message)).on('finish', () => seen.push('sent'))
    stream.end('state')
  })
  await sim.run(1)
  await end(sim, a)
  await sim.run(8_000)
  expect(seen).toEqual(['begun', 'sent'])
})

test('the loser of a merge has its next signal when it emits the event', async () => {
  const [sim, a] = await trio({ partition: 'continue' })
  isolate(sim)
  await sim.run(5_000)
  const signals = [a.signal]
  a.on('merged', () => signals.push(a.signal))
  sim.heal()
  await sim.run(5_000)
  expect(signals.map(({ aborted }) => aborted)).toEqual([true, false])
})
