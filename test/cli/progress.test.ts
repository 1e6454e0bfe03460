// @module-tag slow
// The time limits of the commands measure the lack of progress. A rate limit makes each task outlast its limit.

import { type JoinOptions, join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { type TestContext, test } from 'vitest'
import { ownGroup, PipeProcess, runTutti } from './pipe-process.js'

const RATE = ['--bytes-per-second-max', '100000']
const LARGE = 'x'.repeat(700_000)
const BATCH = Array(700).fill({ op: 'send', data: 'x'.repeat(1_000) })

async function receiver({ onTestFinished }: TestContext, options: JoinOptions = {}) {
  const where = ownGroup()
  const network = { interface: '127.0.0.1', port: Number(where.at(-1)) }
  const group = await join(where[0], { ...network, name: 'bob', failureTimeoutMs: 4_000, ...options })
  onTestFinished(() => group.leave())
  const received = { bytes: 0 }
  const count = ({ length }: { length: number }) => {
    received.bytes += length
  }
  group.on('message', count).on('stream', stream => stream.on('data', count))
  const pipe = async (commands: object[]) => {
    const member = new PipeProcess('ann', [...where, ...RATE, '--expect', '2'])
    onTestFinished(() => void member.kill('SIGKILL'))
    await member.first('view')
    for (const command of commands) member.command(command)
    member.endInput()
    return member
  }
  return { where, group, received, pipe }
}

test.concurrent.for(
  Object.entries({
    'a batch': BATCH,
    'one large message before `leave`': [{ op: 'send', data: LARGE }, { op: 'leave' }],
    'a stream': [
      { op: 'stream', stream: 's' },
      { op: 'write', stream: 's', data: LARGE },
      { op: 'end', stream: 's', length: LARGE.length },
    ],
  }),
)('pipe sends all of %s after the end of its input', async ([, commands], context) => {
  const { received, pipe } = await receiver(context)
  const member = await pipe(commands)
  context.expect([await member.ended, member.of('error').at(-1)]).toEqual([0, undefined])
  await context.expect.poll(() => received.bytes).toBe(LARGE.length)
})

test.concurrent('pipe obeys a signal after the end of its input', async context => {
  const { pipe } = await receiver(context)
  const member = await pipe(BATCH)
  await member.until(() => member.of('message').length >= 50)
  member.kill('SIGTERM')
  context.expect(await member.ended).toBe(1)
})

test.concurrent('pipe gives up on a member that never replies, although messages keep arriving', async context => {
  const { group, pipe } = await receiver(context)
  group.on('request', () => {})
  const member = await pipe([{ op: 'ask', to: 'bob', data: '', id: 'ask' }])
  const noise = setInterval(() => group.offer('noise'), 50)
  const code = await member.ended.finally(() => clearInterval(noise))
  context.expect([code, member.of('error')[0].id]).toEqual([1, 'ask'])
})

test('chat sends a long line after the end of its input', async context => {
  const { where, received } = await receiver(context)
  const { code, stdout } = await runTutti(['chat', ...where, ...RATE], { input: `${LARGE}\n` })
  context.expect([code, stdout.includes(LARGE)]).toEqual([0, true])
  await context.expect.poll(() => received.bytes).toBe(LARGE.length)
})

test('state loads a map for longer than --timeout', { tags: 'soak' }, async context => {
  const { where, group } = await receiver(context, { bytesPerSecondMax: 100_000 })
  const map = await ReplicatedMap.open(group, 'texts')
  await Promise.all(BATCH.map(({ data }, i) => map.set(`${i}`, data)))
  const { code, stdout } = await runTutti(['state', ...where, 'texts', '--timeout', '5'])
  context.expect([code, stdout.trim().split('\n').length]).toEqual([0, BATCH.length])
})
