// @module-tag slow

import { execFileSync } from 'node:child_process'
import { join } from 'tutti'
import { type Exported, type ExportStream, exportTo } from 'tutti/export'
import { backupLog, restoreLog } from 'tutti/log'
import { expect, test } from 'vitest'
import { HERE, THERE } from '../setup/namesakes.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

const FIXTURE = `${ROOT}test/compat/format-9-checks.tar.gz`
/** The channels of the messages in the fixture. Each message has the name of its channel, and its position. */
const CHANNELS = [HERE, THERE, HERE, THERE]
const TEXTS = CHANNELS.map((name, i) => `${name} ${i}`)

const start = (dir: string) => join('formats', { ...loopback(), name: 'a', servers: 1, log: { dir } })

/** What an export of that channel finds in the log. */
async function exportedFrom(dir: string, channel: string): Promise<string[]> {
  await using group = await start(dir)
  const stored: Exported[] = []
  const stream: ExportStream = {
    name: channel,
    last: async () => stored.at(-1)?.token ?? 0n,
    append: async messages => stored.push(...messages) && messages.length,
  }
  await exportTo(group.channel(channel), stream).flush()
  return stored.map(({ data }) => Buffer.from(data).toString())
}

function unpack(): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  return dir
}

if (process.env.RECORD_FORMAT === '9-checks')
  test('record', async () => {
    const dir = temporaryDirectory()
    const group = await start(`${dir}/a`)
    for (const [i, name] of CHANNELS.entries()) {
      using channel = group.channel(name)
      await channel.send(TEXTS[i])
    }
    await group.leave()
    await backupLog(`${dir}/a`, `${dir}/backup`)
    execFileSync('tar', ['-czf', FIXTURE, '--owner=0', '--group=0', '-C', dir, 'a', 'backup'])
  })

test.each(['a', 'restored'])('an export takes only its own channel from a log of format 9 (%s)', async name => {
  const dir = unpack()
  await restoreLog(`${dir}/backup`, `${dir}/restored`)
  for (const channel of [HERE, THERE])
    expect(await exportedFrom(`${dir}/${name}`, channel)).toEqual(TEXTS.filter(text => text.startsWith(channel)))
})
