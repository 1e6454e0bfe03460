// @module-tag slow

import { setTimeout as sleep } from 'node:timers/promises'
import { type Group, type JoinOptions, join } from 'tutti'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { killAll, ownGroup, PipeProcess } from './pipe-process.js'

afterEach(killAll)

async function member(name: string, where: readonly string[], options: JoinOptions = {}): Promise<Group> {
  const network = { interface: '127.0.0.1', port: Number(where.at(-1)) }
  const group = await join(where[0], { ...network, name, failureTimeoutMs: 60_000, ...options })
  onTestFinished(() => group.leave())
  return group.on('message', () => {})
}

/** A pipe whose input ends after one message. */
function script(where: readonly string[]): PipeProcess {
  const pipe = new PipeProcess('script', where)
  pipe.send('hello', 'only')
  pipe.endInput()
  return pipe
}

test('a pipe whose input has ended joins after the large message of another member', async () => {
  const where = ownGroup()
  const a = await member('a', where)
  const sender = await member('sender', where, { bytesPerSecondMax: 200_000 })
  const sent = sender.send(Buffer.alloc(1_800_000))
  await sleep(300)
  // This view change makes the message start over.
  await member('b', where)
  await sleep(300)
  const senders: string[] = []
  a.on('message', ({ from }) => senders.push(from.name))
  expect(await script(where).ended).toBe(0)
  await sent
  await expect.poll(() => senders.toSorted()).toEqual(['script', 'sender'])
})

test.runIf(process.platform !== 'win32')('a pipe whose input has ended gives up on a stuck view change', async () => {
  const where = ownGroup()
  await member('a', where)
  const stuck = new PipeProcess('stuck', [...where, '--expect', '2'])
  await stuck.first('view')
  stuck.kill('SIGSTOP')
  const pipe = script(where)
  expect(await pipe.ended).toBe(1)
  expect(pipe.stderr).toContain('could not join the group')
  stuck.kill('SIGCONT')
  await stuck.leave()
})
