// @module-tag slow

import { once } from 'node:events'
import { type Group, join } from 'tutti'
import { expect, onTestFinished, test } from 'vitest'
import { loopback, temporaryDirectory, until } from '../compat/loopback.js'
import { runTutti } from './pipe-process.js'
import { runHere } from './run-here.js'

function place() {
  const options = loopback()
  const tutti = (command: string, ...args: string[]) =>
    runTutti([command, 'shop', ...args, '--interface', '127.0.0.1', '--port', `${options.port}`])
  const start = async (name: string, dir?: string): Promise<Group> => {
    const group = await join('shop', {
      ...options,
      name,
      log: dir === undefined ? undefined : { dir },
      exitOnFailure: false,
    })
    onTestFinished(() => group.leave())
    return group
  }
  return { tutti, start }
}

test('tutti remove makes a member leave', async () => {
  const { tutti, start } = place()
  const [a, b] = [await start('a'), await start('b')]
  const error = new Promise(resolve => b.once('error', resolve))
  expect(await tutti('remove', 'b', '--json')).toEqual({
    code: 0,
    stdout: '{"removed":"b","how":"left"}\n',
    stderr: '',
  })
  expect(await error).toMatchObject({ code: 'ERR_TUTTI_REMOVED' })
  expect(a.view.members).toHaveLength(1)
})

test('tutti backup copies a running group, and tutti restore starts a new one from it', async () => {
  const [old, restored] = [place(), place()]
  const dir = temporaryDirectory()
  await (await old.start('a', `${dir}/a`)).send('kept', { durable: true })
  expect(await old.tutti('backup', `${dir}/file`)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^Saved shop up to/),
    stderr: '',
  })
  expect(await runHere('restore', `${dir}/file`, `${dir}/b`)).toMatchObject({ code: 0, stderr: '' })
  const [message] = await once(await restored.start('b', `${dir}/b`), 'message')
  expect([message.from.name, message.text()]).toEqual(['a', 'kept'])
})

test('tutti state shows a group without a quorum, and tutti reform continues it', async () => {
  const { tutti, start } = place()
  const dir = temporaryDirectory()
  const [a, b] = [await start('a', temporaryDirectory()), await start('b', dir)]
  await a.send('kept', { durable: true })
  await b.leave()
  await a.leave()
  const restarted = start('b', dir)

  const state = await tutti('state')
  expect(state).toMatchObject({ code: 1, stdout: expect.stringMatching(/^b +127\S+ +- +view \d+, message \d+ +a$/m) })
  expect(await tutti('reform')).toMatchObject({ code: 2, stderr: expect.stringContaining('pass --yes') })
  const { code, stdout, stderr } = await tutti('reform', '--yes', '--json')
  expect([code, JSON.parse(stdout)]).toMatchObject([0, { founder: 'b', members: ['b'], missing: ['a'] }])
  expect(stderr).toContain('Whatever only a received is lost')
  const texts: string[] = []
  ;(await restarted).on('message', message => texts.push(message.text()))
  await until(() => texts.includes('kept'))
})
