import { EventEmitter } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { requestsExtension } from '../../src/cli/pipe/requests.js'

const MIB = 1_048_576

/** Sends requests of these sizes to a program that never replies. Returns those that have failed. */
async function failuresOf(sizes: number[], unreadBytes: number): Promise<string[]> {
  const group = new EventEmitter()
  const failures: string[] = []
  requestsExtension.open({ group, eventNow() {}, unreadBytes: () => unreadBytes } as never, { reply: true })
  for (const [i, size] of sizes.entries()) {
    const fail = ({ message }: Error) => failures.push(`${i}: ${message}`)
    group.emit('request', { from: {}, data: Buffer.alloc(size), fail })
  }
  await setImmediate()
  return failures
}

test('the oldest request fails when 256 MiB have no reply', { tags: 'slow' }, async () => {
  expect(await failuresOf(Array(17).fill(16 * MIB), 0)).toEqual(['0: the program has not responded'])
})

test('a request fails when 256 MiB of output are unread', async () => {
  expect(await failuresOf([1], 256 * MIB)).toEqual(['0: the program does not read its events'])
})
