// @module-tag slow

import { execFileSync } from 'node:child_process'
import * as core from 'tutti'
import * as exporting from 'tutti/export'
import { backupLog, restoreLog } from 'tutti/log'
import { describe, expect, test } from 'vitest'
import { HERE, THERE } from '../setup/namesakes.js'
import { goBack } from './going-back.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { hasRelease, importRelease, PREVIOUS_RELEASE, ROOT } from './release.js'

type Build = typeof core & typeof exporting

const FIXTURE = `${ROOT}test/compat/format-9-checks.tar.gz`
const CURRENT = { ...core, ...exporting }
/** The channels of the messages in the fixture. Each message has the name of its channel, and its position. */
const CHANNELS = [HERE, THERE, HERE, THERE]
const TEXTS = CHANNELS.map((name, i) => `${name} ${i}`)

const start = (dir: string, build: Build) =>
  build.join('formats', { ...loopback(), name: 'a', servers: 1, log: { dir } })

/** What an export of that channel finds in the log. */
async function exportedFrom(dir: string, channel: string, build: Build = CURRENT): Promise<string[]> {
  await using group = await start(dir, build)
  const stored: exporting.Exported[] = []
  const stream: exporting.ExportStream = {
    name: `${channel} for ${build === CURRENT ? 'this' : 'the previous'} release`,
    last: async () => stored.at(-1)?.token ?? 0n,
    append: async messages => stored.push(...messages) && messages.length,
  }
  await build.exportTo(group.channel(channel), stream).flush()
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
    const group = await start(`${dir}/a`, CURRENT)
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

describe.runIf(hasRelease())(PREVIOUS_RELEASE, () => {
  const previous = async (): Promise<Build> =>
    Object.assign({}, ...(await Promise.all(['tutti', 'tutti/export'].map(each => importRelease(each)))))

  test('reads the records with checks after the step for going back, and leaves the checks in place', async () => {
    const dir = `${unpack()}/a`
    goBack(dir)
    expect(await exportedFrom(dir, HERE, await previous())).toEqual(TEXTS)
    expect(await exportedFrom(dir, HERE)).toEqual([TEXTS[0], TEXTS[2]])
  })

  test('writes records without checks, which an export of this release takes by their tag', async () => {
    const dir = temporaryDirectory()
    const group = await start(dir, await previous())
    await group.channel(HERE).send('of old')
    await group.leave()
    expect(await exportedFrom(dir, HERE)).toEqual(['of old'])
  })
})
