import type { Group, JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, test } from 'vitest'
import { Observer } from '../../src/group/observer.js'
import { groupTagFor, nameCheckFor, withNameCheck } from '../../src/wire/group-name.js'
import { Simulation } from '../setup/any-hosts.js'
import { allowWarnings } from '../warnings/warnings.js'

const [FIRST, SECOND] = ['tenant-9822', 'tenant-97022']
const namesIn = ({ view }: Group) =>
  view.members
    .map(({ name }) => name)
    .sort()
    .join('')

describe('two groups whose names have the same tag', () => {
  const start = (sim: Simulation, group: string, names: string, options: JoinOptions = {}) =>
    Promise.all(
      [...names].map(name =>
        sim.join(group, { name, waiting() {}, ...options }).then(member => member.on('message', () => {})),
      ),
    )

  test('differ in the name check, which all frames before a view carry', () => {
    expect([groupTagFor(FIRST), nameCheckFor('orders')]).toEqual([groupTagFor(SECOND), 0x1c168adb])
    const kinds = ['join', 'hail', 'revive', 'survey', 'instruct', 'beat']
    expect(kinds.map(kind => withNameCheck({ [kind]: {} }, 7).nameCheck)).toEqual([7, 7, 7, 7, 7, undefined])
  })

  test.each<[string, JoinOptions]>([
    ['by default', {}],
    ['with logs', { servers: 3, log: { dir: 'log' } }],
  ])('stay apart %s, although the first is busy when the second begins', async (_, options) => {
    const sim = new Simulation({ seed: 1 })
    const first = await start(sim, FIRST, 'abc', { expect: 3, ...options })
    for (let ms = 0; ms < 5_000; ms += 100) sim.at(sim.nowMs + ms, () => first[0].offer('busy'))
    const startMs = sim.nowMs
    const second = await start(sim, SECOND, 'xyz', { expect: 3, ...options })
    expect(sim.nowMs - startMs).toBeLessThan(2_500)
    await sim.run(5_000)
    expect([...first, ...second].map(namesIn)).toEqual(['abc', 'abc', 'abc', 'xyz', 'xyz', 'xyz'])
    expect(second[0].stats().dropped.foreign).toBeGreaterThan(0)
  })

  test('cannot read each other even with the same secret', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_SECRET_MISMATCH')
    const [sim, options] = [new Simulation({ seed: 1 }), { secret: 'a secret of enough bytes' }]
    const groups = [...(await start(sim, FIRST, 'a', options)), ...(await start(sim, SECOND, 'x', options))]
    await sim.run(2_000)
    expect(groups.map(namesIn)).toEqual(['a', 'x'])
  })

  test('restart from their own logs at the same time', { tags: 'slow' }, async () => {
    const sim = new Simulation({ seed: 1 })
    const both = () =>
      Promise.all(
        [FIRST, SECOND].map((group, i) => start(sim, group, ['abc', 'xyz'][i], { servers: 3, log: { dir: 'log' } })),
      )
    const open = ([group]: Group[]) => sim.until(ReplicatedMap.open(group, 'settings'))
    for (const groups of await both()) await sim.until((await open(groups)).set('owner', groups[0].name))
    for (const name of 'abcxyz') sim.crash(name)
    const owners = []
    for (const groups of await both()) owners.push((await open(groups)).get('owner'))
    expect(owners).toEqual([FIRST, SECOND])
  })

  test.each([
    ['crash-tolerant', {}],
    ['Byzantine', { byzantine: { key: 'a', members: { a: 'a', b: 'b', c: 'c', d: 'd' } } }],
  ])('answer only their own observers (%s)', async (_, options) => {
    allowWarnings('TUTTI_BYZANTINE_MISMATCH')
    const sim = new Simulation({ seed: 1 })
    void sim.launch('a', FIRST, { name: 'a', waiting() {}, ...options })
    await sim.run(1_000)
    const answered: string[] = []
    for (const group of [FIRST, SECOND])
      void sim.launch(group, group, { name: group }, (_group, _options, ports) => {
        new Observer(group, ports).on('report', () => answered.push(group)).survey()
        return new Promise(() => {})
      })
    await sim.run(500)
    expect(answered).toEqual([FIRST])
  })
})
