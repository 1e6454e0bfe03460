// @module-tag slow

import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { afterEach, expect, test } from 'vitest'
import { Servers } from '../../cli/servers.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

test('the consumer stores each order once, although it is killed', async () => {
  const servers = new Servers()
  await servers.start()
  const options = { cwd: servers.dir, env: { PEERS: '127.0.0.1' }, join: { port: Number(servers.network.at(-1)) } }
  const consume = () => examples(options)('consumer/consumer.mjs')
  const publish = async (data: string) => expect(await servers.run('pub', 'orders.new', data).ended).toBe(0)

  await publish('{"apples":2}')
  const first = consume()
  await first.shows('apples')
  await first.kill()
  await publish('{"pears":1}')
  const second = consume()
  await second.shows('pears')
  await second.kill('SIGTERM')

  const stored = (first.output + second.output).match(/^stored .*/gm)
  expect(stored).toEqual(['stored orders.new { apples: 2 }', 'stored orders.new { pears: 1 }'])
  using db = new DatabaseSync(join(servers.dir, 'orders.db'))
  const rows = db.prepare('SELECT data FROM orders').all()
  expect(rows.map(({ data }) => data)).toEqual(['{"apples":2}', '{"pears":1}'])
})
