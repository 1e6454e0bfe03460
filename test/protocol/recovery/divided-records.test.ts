import { Readable } from 'node:stream'
import { beforeEach, describe, expect, test } from 'vitest'
import { openBackup } from '../../../src/log/backup/reader.js'
import type { Application } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { GUEST, MajorityWorld } from '../majority/world.js'

allowWarnings('TUTTI_MESSAGES_REMOVED')

let world: MajorityWorld
let a: Application
let c: Application
beforeEach(async () => {
  world = new MajorityWorld()
  ;[a, , c] = await world.found()
})

/** c logs a confirmed write and the next one together. The others restart without the second, and c joins them. */
async function loseSecondWrite(write: (text: string) => Promise<unknown>): Promise<void> {
  world.pause('c', 100)
  await world.until(write('confirmed'))
  world.stall('write', 'a', 'b')
  write('orphan').catch(() => {})
  await world.run(200)
  const connect = world.partition(['c'])
  world.cutPower('a', 'b')
  await world.restart('a', 'b')
  connect()
  await world.run(4_000)
}

describe('a confirmed message that shares its record with an orphan (R20)', () => {
  beforeEach(() => loseSecondWrite(text => a.group.send(text, { durable: true })))

  test('is replayed', () => expect(c.texts).toEqual(['confirmed']))

  test('reaches a joiner', { tags: 'slow' }, async () => {
    for (const name of 'ab') {
      world.crash(name)
      await world.restart(name)
    }
    const [d] = await world.restart('d')
    expect(d.group.view.members[0].name).toBe('c')
    expect(d.texts).toEqual(['confirmed'])
  })

  test('is part of a backup', { tags: 'slow' }, async () => {
    const { group } = await world.spawn('tool', GUEST)
    const chunks = await world.until(Readable.from(group.internals.backupFrom('c')).toArray())
    const { records } = await openBackup(Readable.from(chunks), 'file')
    const bodies = await Readable.from(records)
      .map(({ body }) => Buffer.from(body))
      .toArray()
    expect(String(Buffer.concat(bodies)).match(/confirmed|orphan/g)).toEqual(['confirmed'])
  })
})

test('a map that is loaded from such a record has the confirmed write (R20)', { tags: 'slow' }, async () => {
  const map = await world.openMap(a)
  await loseSecondWrite(key => map.set(key, 1))
  expect([...(await world.openMap(c)).keys()]).toEqual(['confirmed'])
})
