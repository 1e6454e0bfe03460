import { describe, expect, test } from 'vitest'
import { allowWarnings } from '../../warnings/warnings.js'
import { JOURNAL, LOGS, PARTS, servers } from './shop.js'

const LAZY = { ...PARTS, snapshot: parts => PARTS.snapshot(parts).values() }

test.each([
  ['large', PARTS, [1, 49_153, 120_000], {}],
  ['empty', PARTS, [1, 0, 2], {}],
  ['lazy', LAZY, [49_146, 0, 49_147], {}],
  ['larger than a message', PARTS, [4_090, 1], { limits: { messageBytesMax: 4_096 } }],
])(
  'restore gets the parts of snapshot, from a holder and from the log: %s',
  { tags: 'slow' },
  async (_, machine, lengths, options) => {
    const { sim, start, startAll, checkpoint, cutPower } = servers({ ...LOGS, ...options })
    const [a] = await startAll(machine)
    for (const length of lengths) await sim.until(a.send(length, { id: length }))
    const joiner = await start('d', machine, { voter: false, log: undefined })
    await checkpoint()
    expect(sim.check()).toEqual([])
    cutPower('abcd')
    for (const { state } of [joiner, ...(await startAll(machine))])
      expect(state.map(part => part.length)).toEqual(lengths)
  },
)

test('sim.check finds a decoder that expects whole parts', { tags: 'slow' }, async () => {
  const { sim, startAll } = servers()
  const decoder = (parts = []) => ({ write: part => parts.push(part), end: () => PARTS.restore(parts) })
  const [a] = await startAll({ ...PARTS, restore: undefined, decoder })
  await sim.until(a.send(50_000))
  expect(sim.check()[0]).toMatchObject({ checker: 'faithful-snapshot' })
})

describe('a state that all have closed', { tags: 'slow' }, () => {
  async function club(log = {}) {
    const world = servers({ log: { dir: 'log', ...log } })
    const { sim, join, groups, checkpoint } = world
    await Promise.all([...'abc'].map(name => join(name)))
    const other = await sim.until(groups.a.replicate('other', { initial: () => 0, apply: count => count + 1 }))
    const play = async (name, move, machine = JOURNAL) => {
      const game = await world.open(name, machine)
      const result = await sim.until(game.send(move, { id: move }))
      game.close()
      await sim.run(100)
      return { result, state: game.state }
    }
    const trim = async () => {
      for (let i = 0; i < 3; i++) await sim.until(other.send(0)).then(() => checkpoint())
    }
    return { ...world, other, play, trim }
  }

  test('is carried from checkpoint to checkpoint, and to a new server', async () => {
    const { join, play, trim, reports } = await club()
    await play('a', 'e4', { ...JOURNAL, initial: () => ['board'] })
    await trim()
    const { state } = await play('b', 'e5')
    await trim()
    await join('d')
    expect([state.length, await play('d', 'e4'), reports]).toEqual([3, { result: 2, state }, []])
  })

  test('begins again after a drop', async () => {
    const { sim, groups, play, trim } = await club()
    await play('a', 'e4')
    await trim()
    await play('a', 'e5')
    await sim.until(groups.a.dropState('shop'))
    const { state } = await play('b', 'd4', { ...JOURNAL, initial: () => ['board'] })
    await trim()
    expect([state.length, await play('c', 'd4')]).toEqual([2, { result: 2, state }])
  })

  test('lets automatic checkpoints trim the log', async () => {
    const { sim, other, play, reports } = await club({ checkpointBytes: 100_000, keepBytes: 0 })
    const { state } = await play('a', 'e4')
    for (let i = 0; i < 100; i++) await sim.until(other.send('x'.repeat(10_000)))
    const files = [...sim.disk('b', 'log').files].filter(([name]) => name !== 'reserve')
    expect(files.reduce((sum, [, { length }]) => sum + length, 0)).toBeLessThan(600_000)
    expect([await play('b', 'e4'), reports]).toEqual([{ result: 1, state }, []])
  })
})

test('a change for which apply throws rejects, and so does its repetition, also after a restart', async () => {
  allowWarnings('TUTTI_BAD_CHANGE')
  const { sim, startAll, cutPower } = servers(LOGS)
  const apply = (list, change, { reply }) => {
    reply(list.push(change))
    throw new Error('no address')
  }
  const send = replica => sim.until(replica.send(1, { id: 'x' })).catch(({ code, cause }) => [code, cause?.message])
  const [a, b] = await startAll({ ...JOURNAL, apply })
  const outcomes = [await send(a), await send(b)]
  cutPower()
  const [restarted] = await startAll({ ...JOURNAL, apply })
  outcomes.push(await send(restarted))
  expect(outcomes).toEqual(['no address', undefined, undefined].map(cause => ['ERR_TUTTI_LISTENER', cause]))
  expect(restarted.state).toEqual([1])
})

test('the oldest replies go beyond 64 MiB, and their changes are not applied again', { tags: 'slow' }, async () => {
  const { sim, start } = servers({ servers: 1 })
  const page = new Uint8Array(1 << 20)
  const a = await start('a', { initial: () => 0, apply: (count, _, { reply }) => reply(page) ?? count + 1 })
  const send = id => sim.until(a.send(0, { id }))
  for (let id = 0; id < 64; id++) await send(id)
  await expect(send(0)).rejects.toMatchObject({ code: 'ERR_TUTTI_STATE', message: expect.stringContaining('is gone') })
  expect([(await send(1)).length, a.state]).toEqual([page.length, 64])
})
