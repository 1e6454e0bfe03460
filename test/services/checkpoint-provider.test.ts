import { expect, test } from 'vitest'
import { type SavedStates, withHeader } from '../../src/log/checkpoint-state.js'
import { PersistentState } from '../../src/log/persistent-state.js'
import { encodeRecord } from '../../src/log/record.js'
import type { MemberContext } from '../../src/runtime/context.js'
import { Journal } from '../../src/runtime/journal.js'
import type { ServiceChannel } from '../../src/runtime/service-channel.js'
import type { Checkpointer } from '../../src/services/checkpoint/checkpointer.js'
import { FORMAT } from '../../src/services/checkpoint/exchange-messages.js'
import { CheckpointProvider } from '../../src/services/checkpoint/provider.js'
import { simHost } from '../log/hosts.js'

/** The last answer of a server with such a checkpoint. */
async function answer(saved: Partial<SavedStates>, after: number, upTo: number): Promise<string | undefined> {
  const host = simHost()
  const port = await host.until(host.open())
  const journal = new Journal(port, new PersistentState(), 0, { onProgress() {}, full() {}, stalled() {}, failed() {} })
  journal.append([encodeRecord('vote', {})], false)
  await host.until(port.save(1, withHeader({ index: 10, ...saved }, [Buffer.alloc(300)])))
  const sent: Uint8Array[] = []
  const channel = { payloadBytesMax: 64, tell: async (_: string, data: Uint8Array) => sent.push(data) }
  const provider = new CheckpointProvider(
    channel as unknown as ServiceChannel,
    { journal } as MemberContext,
    { idle: Promise.resolve() } as Checkpointer,
  )
  await host.until(provider.onRequest('witness', ['fetch', 1, after, upTo]))
  return FORMAT.read(sent.at(-1)!)?.[0]
}

test.each([
  ['a newer checkpoint', {}, 9, 10, 'end'],
  ['none that the witness has', {}, 10, 20, 'none'],
  ["none with a message that the witness's log lacks", {}, 0, 9, 'none'],
  ['none with such a change of a state', { replicas: [{ name: 'visits', index: 12 }] }, 0, 11, 'none'],
  ['none that lacks a state', { lag: 4 }, 0, 20, 'none'],
])('a server sends %s', async (_, saved, after, upTo, expected) => {
  expect(await answer(saved, after, upTo)).toBe(expected)
})
