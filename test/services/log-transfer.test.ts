import { expect, test } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { LOG_TRANSFER, LogLink } from '../../src/services/transfer/log-link.js'
import { FORMAT } from '../../src/services/transfer/log-messages.js'
import { LogReceiver } from '../../src/services/transfer/log-receiver.js'
import { TransferSender } from '../../src/services/transfer/sender.js'

test('a record that an older joiner cannot receive fails the transfer at both ends', async () => {
  const seen: unknown[] = []
  const tell = async (_to: string, data: Uint8Array) => seen.push(FORMAT.read(data))
  const link = new LogLink({
    sender: new TransferSender({ payloadBytesMax: 100, tell }, 'joiner', LOG_TRANSFER),
    canFragment: () => false,
    nextTurn: async () => {},
    failed: error => seen.push(error),
  })
  await link.sendRecord(1, new Uint8Array(100))
  await link.send(['end'])
  expect(seen).toMatchObject([{ code: 'ERR_TUTTI_MESSAGE_SIZE' }, ['failed', expect.stringContaining('update tutti')]])
})

test('a joiner refuses a log that ends before its first view', async () => {
  const journal = { persisted: new PersistentState(), provider: 'a1', arrived: () => {}, takeMissing: () => 0 }
  const transfer = new Promise((completed, failed) => {
    const host = { journal, checkpoints: {}, request: () => {}, completed, failed }
    new LogReceiver({ name: 'a', incarnation: 'a1' } as never, 30, host as never).inbox.add([[['end'], 5]])
  })
  await expect(transfer).rejects.toThrow('a could not send the log: it ends at message 0 instead of 30')
})
