import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { type Group, join } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { expect, test } from 'vitest'
import { loopback, temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-9-kept.tar.gz`
const NUMBERS = [...Array(40).keys()]
/** The file `cursor` in the fixture has the cursor of this message. */
const SAVED = 4

/** The fixture ages, so its messages must never expire. */
const start = (dir: string): Promise<Group> =>
  join('formats', {
    ...loopback(),
    name: 'a',
    servers: 1,
    log: { dir, keepMs: Number.POSITIVE_INFINITY },
  })

/** The numbers in the messages after that position, up to the last one, each with its cursor. */
async function readFrom(group: Group, from: string): Promise<Map<number, string>> {
  const cursors = new Map<number, string>()
  for await (const { data, cursor } of new TopicBus(group).subscribe('line', { from })) {
    cursors.set(data.n, cursor)
    if (data.n === NUMBERS.at(-1)) break
  }
  return cursors
}

if (process.env.RECORD_FORMAT === '9-kept')
  test('record', async () => {
    const dir = temporaryDirectory()
    const group = await start(`${dir}/a`)
    const bus = new TopicBus(group)
    for (const n of NUMBERS) {
      // A checkpoint ends a segment only if that has 256 KiB.
      await bus.publish('line', { n, pad: new Uint8Array(30_000) })
      if (n % 10 === 9) await group.checkpoint()
    }
    writeFileSync(`${dir}/cursor`, (await readFrom(group, 'start')).get(SAVED))
    await group.leave()
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'cursor'])
  })

test('a subscription reads the kept files of format 9, from the start and from a stored cursor', async () => {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  expect(readdirSync(`${dir}/a/kept`).length).toBeGreaterThan(1)
  await using group = await start(`${dir}/a`)
  const numbersFrom = async (from: string) => [...(await readFrom(group, from)).keys()]
  expect(await numbersFrom('start')).toEqual(NUMBERS)
  expect(await numbersFrom(readFileSync(`${dir}/cursor`, 'utf8'))).toEqual(NUMBERS.slice(SAVED + 1))
})
