// @module-tag slow

import { expect, test } from 'vitest'
import { channelMessages } from '../../src/log/channel-messages.js'
import { withHeader } from '../../src/log/checkpoint-state.js'
import { messagesRecord } from '../../src/log/messages-record.js'
import { readPersistentState } from '../../src/log/read-persistent-state.js'
import { encodeRecord } from '../../src/log/record.js'
import { Journal } from '../../src/runtime/journal.js'
import { SeededRandom } from '../../src/sim/random.js'
import { fromHex } from '../../src/wire/bytes.js'
import { OF_GROUP } from '../../src/wire/channel-id.js'
import { encodeView } from '../../src/wire/view-codec.js'
import { incarnationOf, viewOf } from '../protocol/membership/views.js'
import { simHost } from './hosts.js'

const HOST = { onProgress() {}, full() {}, stalled() {}, failed() {} }
const MESSAGE_BYTES = 200

test.each(Array.from({ length: 100 }, (_, seed) => seed))(
  'a log has the messages of a plain array (seed %i)',
  async seed => {
    const [random, host] = [new SeededRandom(seed), simHost()]
    async function open(): Promise<Journal> {
      const port = await host.open({ sync: 'never', segmentBytes: 4_096 })
      return new Journal(port, await readPersistentState(port, 'log'), 1_000, HOST)
    }
    let journal = await host.until(open())
    let model = { values: [] as number[], checkpoint: { number: 0, index: 0 } }
    let serial = 1

    const viewRecord = () => ({ view: encodeView(viewOf(++serial, 'a1')), index: model.values.length })
    const install = () =>
      journal.append([encodeRecord('view', { ...viewRecord(), incarnation: fromHex(incarnationOf('a1')) })], false)
    function append(): void {
      const [index, count] = [model.values.length + 1, 1 + random.below(4)]
      const bytes = Buffer.alloc(count * MESSAGE_BYTES)
      for (let at = 0; at < bytes.length; at += MESSAGE_BYTES) {
        bytes.writeUInt32BE(MESSAGE_BYTES - 4, at)
        bytes.writeUInt32BE(++serial, at + 4)
        model.values.push(serial)
      }
      journal.append([messagesRecord({ rank: 0, safe: true, channel: 0, count, index }, bytes)], false)
    }
    function cut(): void {
      const index = model.values.length - random.below(4)
      if (index <= model.checkpoint.index) return
      model.values.length = index
      journal.cut(index)
      install()
    }
    async function save(): Promise<void> {
      model.checkpoint = { number: journal.last, index: model.values.length }
      await journal.port.save(journal.last, withHeader({ index: model.values.length, view: viewRecord() }, []))
    }
    const checkpoint = () => save().then(() => journal.persisted.onCheckpoint(model.checkpoint))
    const trim = () => journal.trim(model.checkpoint.number, model.checkpoint.index)
    async function reopen(): Promise<void> {
      await journal.port.close()
      journal = await open()
    }
    async function replace(): Promise<void> {
      const before = model
      model = { values: Array(random.pick([0, 5, 50])).fill(0), checkpoint: { number: 0, index: 0 } }
      journal.beginReplacement()
      if (model.values.length > 0) await save().then(() => journal.persisted.rebase(model.checkpoint))
      journal.append([encodeRecord('view', viewRecord())], false)
      append()
      if (random.chance(0.5)) return install()
      model = before
      await (random.chance(0.5) ? reopen() : journal.undoReplacement())
    }
    async function compare(): Promise<void> {
      const { port, persisted, last } = journal
      const read: number[] = []
      await journal.whenWritten(last)
      for await (const { index, data } of channelMessages(port, persisted, OF_GROUP, { from: 1, upTo: last }))
        if (index > persisted.trimmedIndex) read.push(Buffer.from(data).readUInt32BE())
      expect([persisted.index, persisted.checkpointIndex]).toEqual([model.values.length, model.checkpoint.index])
      expect(persisted.trimmedIndex).toBeLessThanOrEqual(model.checkpoint.index)
      expect(read).toEqual(model.values.slice(persisted.trimmedIndex))
    }

    install()
    append()
    for (let i = 0; i < 60; i++) {
      const step = random.pick([append, append, append, install, cut, checkpoint, trim, reopen, replace])
      await host.until(Promise.resolve(step()).then(compare))
    }
  },
)
