import { join } from 'tutti'
import { shards } from 'tutti/shards'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { shardLines, shardsIn } from '../../src/cli/shard-lines.js'
import { lockOf } from '../../src/services/machines/shards.js'
import { killAll, ownGroup, PipeProcess, runTutti } from './pipe-process.js'

afterEach(killAll)

test('tutti state tells the shards that a member holds from those that it waits for', () => {
  const workers = new Map([['1', [0, 1, 3]]]).set('2', [2, 4])
  const locks = new Map(
    [...'1113'].map((by, shard) => [lockOf('jobs', shard), { claims: [{ id: '', by }], token: 0n }]),
  )
  const members = ['a', 'b\x1b'].map((name, i) => ({ name, incarnation: `${i + 1}` }))
  const lines = shardLines(shardsIn(new Map([['jobs', { shards: 5, workers }]]), locks, members as never))
  expect(lines.slice(2).map(line => line.split(/ {2,}/).slice(1))).toEqual([
    ['a', '3 of 5', '0-2', '3'],
    [expect.not.stringContaining('\x1b'), '0 of 5', '-', '2, 4'],
    ['(former member)', '1 of 5', '3', '-'],
  ])
})

test('pipe, state and top show metadata, departures and shards', { tags: 'slow' }, async () => {
  const where = ownGroup()
  const options = { interface: '127.0.0.1', port: Number(where.at(-1)), failureTimeoutMs: 10_000 }
  const group = await join(where[0], { ...options, name: 'a', meta: { zone: 'eu' } })
  onTestFinished(() => group.leave())
  const pipe = new PipeProcess('b', [...where, '--meta', '{"port":3000}'])
  expect((await pipe.first('view')).members).toMatchObject([{ meta: { zone: 'eu' } }, { meta: { port: 3000 } }])
  const owned: string[] = []
  const working = shards(group, 'jobs', ['x', 'y'], shard => owned.push(shard))
  await expect.poll(() => owned).toHaveLength(2)

  const { stdout } = await runTutti(['state', ...where])
  expect(stdout).toMatch(/^b +\{"port":3000\}$/m)
  expect(stdout).toMatch(/^jobs +a +2 of 2 +x, y +-$/m)
  expect(stdout).not.toContain('LOCK')
  expect((await runTutti(['top', ...where])).stdout).toMatch(/^ +b +\{"port":3000\}$/m)

  await Promise.all([group.leave(), working])
  const departures = () => pipe.of('view').flatMap(({ departures = [] }) => departures)
  await expect
    .poll(departures)
    .toContainEqual({ name: 'a', incarnation: group.self.incarnation, meta: { zone: 'eu' }, reason: 'graceful' })
  expect(await runTutti(['pipe', ...where, '--meta', '{port'])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('JSON object'),
  })
})
