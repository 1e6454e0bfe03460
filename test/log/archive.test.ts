import { expect, test } from 'vitest'
import { damageFile } from '../../campaigns/damage.js'
import { decodeExcerpt, encodeExcerpt, endOf } from '../../src/log/archive/excerpt.js'
import { withHeader } from '../../src/log/checkpoint-state.js'
import { MESSAGES_HEAD_BYTES, messagesHead, messagesRecord } from '../../src/log/messages-record.js'
import { readPersistentState } from '../../src/log/read-persistent-state.js'
import { encodeRecord } from '../../src/log/record.js'
import { timeRecord } from '../../src/log/time-record.js'
import { Journal } from '../../src/runtime/journal.js'
import { SeededRandom } from '../../src/sim/random.js'
import { fromHex } from '../../src/wire/bytes.js'
import { encodeView } from '../../src/wire/view-codec.js'
import { incarnationOf, viewOf } from '../protocol/membership/views.js'
import { byTier } from '../tier.js'
import { simHost } from './hosts.js'

const MESSAGE_BYTES = 200
const TOKEN_BASE = 1_000_000

/** A log, and a plain array of the messages that it must have. */
class Model {
  readonly host
  readonly shortenings = []
  /** By index - 1. `ms` is the time of the first mark that covers the message. */
  messages = []
  nowMs = 1_000
  checkpointIndex = 0
  journal
  #view
  #serial = 0

  constructor(
    seed = 1,
    readonly limits = {},
  ) {
    this.host = simHost(seed)
  }

  get archive() {
    return this.journal.port.archive
  }

  get keptFiles() {
    return [...this.host.disk.files.keys()].filter(name => /^kept\/\d/.test(name)).sort()
  }

  async open() {
    const { host } = this
    const port = await host.until(host.open({ sync: 'never', segmentBytes: 4_096 }))
    const retention = {
      keepMs: Infinity,
      isReadable: () => true,
      timeOfDay: () => this.nowMs,
      onShortened: ({ cause }) => this.shortenings.push(cause),
      ...this.limits,
    }
    const handlers = { onProgress() {}, full() {}, stalled() {}, failed: error => expect.fail(error) }
    this.journal = new Journal(port, await host.until(readPersistentState(port, 'log')), 1_000, {
      ...handlers,
      retention,
    })
    await this.settle()
    return this
  }

  async settle() {
    await this.host.until(new Promise(resolve => this.journal.sync(resolve)))
    await this.host.sim.run(500)
  }

  async restart() {
    await this.settle()
    this.host.disk.crash()
    await this.open()
  }

  install(isOwn = true) {
    const tag = ++this.#serial
    this.#view = { view: encodeView({ ...viewOf(tag, 'a1'), tag, tokenBase: TOKEN_BASE }), index: this.messages.length }
    const incarnation = isOwn ? fromHex(incarnationOf('a1')) : undefined
    this.journal.append([encodeRecord('view', { ...this.#view, incarnation })], false)
  }

  /** @param overlap  the number of known messages with which the record begins, as in a transfer */
  append(count, overlap = 0) {
    const { tag } = this.#view.view
    for (let i = 0; i < count; i++) this.messages.push({ value: ++this.#serial, tag, ms: Infinity })
    const sent = this.messages.slice(-count - overlap)
    const bytes = Buffer.alloc(sent.length * MESSAGE_BYTES)
    for (const [i, { value }] of sent.entries()) {
      bytes.writeUInt32BE(MESSAGE_BYTES - 4, i * MESSAGE_BYTES)
      bytes.writeUInt32BE(value, i * MESSAGE_BYTES + 4)
    }
    const head = { rank: 0, safe: true, channel: 0, count: sent.length, index: this.messages.length - sent.length + 1 }
    this.journal.append([messagesRecord(head, bytes)], false)
  }

  markTime() {
    for (const message of this.messages) message.ms = Math.min(message.ms, this.nowMs)
    this.journal.append([timeRecord({ ms: this.nowMs, index: this.messages.length })], false)
    this.nowMs += 1_000
  }

  cut(index) {
    this.journal.cut(index)
    this.messages.length = index
    this.install()
  }

  async checkpoint() {
    const [upTo, index] = [this.journal.last, this.messages.length]
    await this.host.until(this.journal.port.save(upTo, withHeader({ index, view: this.#view }, [])))
    this.journal.persisted.onCheckpoint({ index })
    this.journal.trim(upTo, index)
    this.checkpointIndex = index
    await this.settle()
  }

  /** Writes about 4 KiB for each second, and a checkpoint after every fifth. */
  async fill(seconds) {
    for (let second = 1; second <= seconds; second++) {
      this.append(19)
      this.markTime()
      await (second % 5 === 0 ? this.checkpoint() : this.settle())
    }
  }

  /** The values and views of the messages after that index, as far as the archive has them. */
  read(after) {
    const read = async () => {
      const found = []
      for await (const { entries } of this.archive.read(after)) {
        for (const entry of entries.filter(({ type }) => type === 'messages')) {
          const { index: first } = messagesHead(entry)
          for (let index = Math.max(after, entry.after) + 1; index <= entry.last; index++) {
            const value = Buffer.from(entry.body).readUInt32BE(
              MESSAGES_HEAD_BYTES + (index - first) * MESSAGE_BYTES + 4,
            )
            found.push([index, value, entry.view.tag])
          }
        }
      }
      return found
    }
    return this.host.until(read())
  }

  expected(after) {
    return this.messages.map(({ value, tag }, i) => [i + 1, value, tag]).slice(after)
  }

  /** Resolves to the number of excerpts that it has needed. */
  async fetchFrom(other) {
    let count = 0
    const before = position => {
      count++
      return other.host.until(other.archive.before(position, () => true))
    }
    let isDone = false
    const extending = this.archive.extend(before).finally(() => (isDone = true))
    while (!isDone) await this.host.sim.run(50)
    expect(await extending).toBeUndefined()
    return count
  }

  /** No other log has more. */
  async giveUp() {
    const position = await this.host.until(this.archive.extend(async () => undefined))
    if (position !== undefined) await this.host.until(this.archive.settle(position, 'lost'))
  }

  /** Checks that the archive has an unbroken end of the messages, and returns the index before it. */
  async check() {
    const found = await this.read(0)
    const { index } = this.archive.extent
    expect(found.slice(-(this.messages.length - index))).toEqual(this.expected(index))
    return index
  }
}

async function started(limits) {
  const model = await new Model(1, limits).open()
  model.install()
  return model
}

test.each(Array.from({ length: byTier(8, 60) }, (_, seed) => seed))(
  'an archive has the messages of a plain array, through cuts, checkpoints and restarts (seed %i)',
  async seed => {
    const random = new SeededRandom(seed)
    const model = await new Model(seed).open()
    const orphans = []
    model.install()
    model.append(1)
    const actions = [
      ...Array(6).fill(() => model.append(1 + random.below(12))),
      () =>
        model.append(1 + random.below(5), Number(model.messages.at(-1).tag === model.journal.persisted.last.view.tag)),
      () => model.install(),
      () => model.markTime(),
      () => model.settle(),
      () => model.settle(),
      () => model.checkpoint(),
      () => model.restart(),
      () => {
        const index = Math.max(1, model.checkpointIndex, model.messages.length - random.below(60))
        orphans.push(...model.messages.map(({ tag }, i) => ({ tag, index: i + 1 })).slice(index))
        model.cut(index)
      },
    ]
    for (let step = 0; step < 120; step++) await random.pick(actions)()
    await model.settle()

    const { archive, host, messages } = model
    expect(await model.read(0)).toEqual(model.expected(0))
    const bounds = async isNeeded =>
      (await host.until(Array.fromAsync(archive.read(0, isNeeded)))).map(({ after, last }) => [after, last])
    expect(await bounds(() => random.chance(0.5))).toEqual(await bounds(undefined))
    for (let probe = 0; probe < 10; probe++) {
      const index = 1 + random.below(messages.length)
      const { tag, ms } = messages[index - 1]
      expect(await model.read(index)).toEqual(model.expected(index))
      expect(await host.until(archive.has({ tag, index }))).toBe(true)
      expect(await host.until(archive.has({ tag: 2 ** 30, index }))).toBe(false)
      expect(await host.until(archive.indexAtToken(TOKEN_BASE + index))).toBe(index)
      expect(await host.until(archive.indexAtTime(ms, model.nowMs))).toBe(messages.findIndex(each => each.ms >= ms))
    }
    for (let position = { tag: messages.at(-1).tag, index: messages.length }; position.index > 0;) {
      const excerpt = decodeExcerpt(encodeExcerpt(await host.until(archive.before(position, () => true))))
      expect(endOf(excerpt)).toEqual(position)
      position = { tag: messages[excerpt.after - 1]?.tag, index: excerpt.after }
    }
    for (const orphan of orphans.filter(() => random.below(8) === 0))
      expect(await host.until(archive.has(orphan)), JSON.stringify(orphan)).toBe(false)
    expect(model.shortenings).toEqual([])
  },
)

test('the history reaches as far back while the first file is being kept', async () => {
  const model = await started()
  model.append(3)
  await model.settle()
  await model.fill(4)
  const reaches = new Set()
  model.settle = () =>
    model.host.sim.runUntil(() => reaches.add(model.archive.extent.index) && model.keptFiles.length > 1)
  await model.checkpoint()
  expect([...reaches]).toEqual([0])
})

test('a start reads only the end of the last kept file', async () => {
  const model = await started()
  await model.fill(30)
  const touched = new Set()
  for (const name of model.keptFiles) {
    const file = model.host.disk.files.get(name)
    const read = file.read.bind(file)
    file.read = (at, length) => touched.add(`${name} ${at > 3_000}`) && read(at, length)
  }
  model.host.disk.crash()
  await model.host.until(model.host.open({}))
  expect(model.keptFiles.length).toBeGreaterThan(20)
  expect([...touched]).toEqual([`${model.keptFiles.at(-1)} true`])
})

test.each([
  ['keepBytes', { keepBytes: 20_000 }, Infinity, 20_000],
  ['keepBytes even beyond a quarter of the volume', { keepBytes: 80_000 }, 200_000, 80_000],
])('the kept files take at most %s', async (_, limits, volumeBytes, bytesMax) => {
  const model = await started(limits)
  model.host.disk.bytesMax = volumeBytes
  await model.fill(40)
  const bytes = model.keptFiles.reduce((sum, name) => sum + model.host.disk.files.get(name).length, 0)
  expect(bytes).toBeLessThanOrEqual(bytesMax)
  expect(bytes).toBeGreaterThan(bytesMax - 6_000)
  expect(await model.check()).toBeGreaterThan(0)
  expect(new Set(model.shortenings)).toEqual(new Set(['size']))
})

test('by default, the kept files take a quarter of the room that other files leave', async () => {
  const model = await started()
  const { disk } = model.host
  const bytesOf = names => names.reduce((sum, name) => sum + disk.files.get(name).length, 0)
  disk.bytesMax = bytesOf([...disk.files.keys()]) + 200_000
  await model.fill(40)
  expect(bytesOf(model.keptFiles)).toBeLessThan(50_000)
  expect(bytesOf(model.keptFiles)).toBeGreaterThan(35_000)
  expect(model.archive.extent.cause).toBe('size')
  await model.restart()
  expect(model.archive.extent.cause).toBe('size')
})

test('messages stay for keepMs, and a start at that age finds them', async () => {
  const model = await started({ keepMs: 12_000 })
  await model.fill(40)
  const oldestMs = model.nowMs - 12_000
  const due = model.messages.findIndex(({ ms }) => ms >= oldestMs)
  const index = await model.check()
  expect(due - index).toBeGreaterThanOrEqual(0)
  expect(due - index).toBeLessThan(40)
  expect(await model.host.until(model.archive.indexAtTime(oldestMs, model.nowMs))).toBe(due)
  expect(await model.host.until(model.archive.indexAtTime(oldestMs - 5_000, model.nowMs))).toBeUndefined()
  expect(model.shortenings).toEqual([])
})

test.each([{ keepBytes: 0 }, { keepMs: 0 }])(
  '%o deletes the kept files at the start, and keeps no more',
  async limits => {
    const model = await started()
    await model.fill(10)
    Object.assign(model.limits, limits)
    await model.restart()
    expect(model.keptFiles).toEqual([])
    await model.fill(10)
    expect(model.keptFiles).toEqual([])
    expect(await model.check()).toBeLessThanOrEqual(model.checkpointIndex)
    expect(model.shortenings).toEqual([])
  },
)

test('the kept files give way to records and checkpoints on a full disk, also right after a start', async () => {
  const model = await started({ keepBytes: Infinity })
  await model.fill(40)
  model.host.disk.bytesMax = model.host.disk.files.values().reduce((sum, { length }) => sum + length, 0)
  await model.restart()
  await model.checkpoint()
  await model.fill(60)
  expect(model.host.disk.files.has('reserve')).toBe(true)
  expect(await model.check()).toBeLessThan(model.checkpointIndex - 200)
  expect(new Set(model.shortenings)).toEqual(new Set(['full']))
})

test.each([
  ['deleted', 0],
  ['truncated', 0.5],
  ['corrupted', 0.5],
  ['corrupted', 0.99],
])('a kept file that is %s at %d ends the history there', async (damage, share) => {
  const model = await started()
  await model.fill(20)
  await model.restart()
  const [name, ...later] = model.keptFiles.slice(8)
  damageFile(model.host.disk, name, damage, share)
  await model.check()
  expect(model.shortenings).toEqual(['failure'])
  await model.giveUp()
  expect(model.keptFiles).toEqual(later)
})

test('the history ends at a kept file that was missing at the start', async () => {
  const model = await started()
  await model.fill(20)
  const [name, ...later] = model.keptFiles.slice(8)
  damageFile(model.host.disk, name, 'deleted', 0)
  await model.restart()
  expect(await model.read(0)).toEqual(model.expected(await model.check()))
  await model.giveUp()
  expect(model.keptFiles).toEqual(later)
  expect(model.archive.extent.cause).toBe('lost')
})

test('a log fetches only what a lost file had', async () => {
  const [model, other] = [await started(), await started()]
  for (const each of [model, other]) await each.fill(20)
  damageFile(model.host.disk, model.keptFiles[8], 'deleted', 0)
  await model.restart()
  expect(await model.fetchFrom(other)).toBe(1)
  await model.restart()
  expect(await model.read(0)).toEqual(model.expected(0))
})

test('segments that nobody can read become one stub, through which positions and times pass', async () => {
  let isReadable = true
  const model = await started({ isReadable: () => isReadable })
  await model.fill(5)
  isReadable = false
  model.install()
  await model.fill(30)
  await model.restart()
  expect(model.keptFiles.length).toBeLessThan(13)
  expect(model.keptFiles.filter(name => name.endsWith('.stub'))).toEqual(model.keptFiles.slice(-1))
  expect(model.host.disk.files.get(model.keptFiles.at(-1)).length).toBeLessThan(2_000)
  const { archive, host, messages } = model
  expect(archive.extent.index).toBe(0)
  expect(await host.until(archive.has({ tag: messages[300].tag, index: 301 }))).toBe(true)
  expect(await host.until(archive.has({ tag: messages[0].tag, index: 301 }))).toBe(false)
  expect(await host.until(archive.indexAtToken(TOKEN_BASE + 301))).toBe(301)
  expect(await host.until(archive.indexAtTime(messages[300].ms, model.nowMs))).toSatisfy(at => at >= 57 && at <= 300)
})

test('files expire in front of a stub that keeps growing', async () => {
  let isReadable = true
  const model = await started({ keepMs: 20_000, isReadable: () => isReadable })
  await model.fill(10)
  isReadable = false
  await model.fill(30)
  expect(model.keptFiles).toEqual([expect.stringMatching(/stub$/)])
  expect(model.archive.extent.cause).toBe('age')
})

test.each([
  ['a year ahead', 365 * 86_400_000],
  ['in 1970', -1e12],
])('a clock that was %s for a while changes neither later starts nor what expires', async (_, errorMs) => {
  // A clock that is ahead makes its own log expire.
  const model = await started({ keepMs: errorMs > 0 ? Infinity : 25_000 })
  model.nowMs += 1e12
  await model.fill(10)
  model.nowMs += errorMs
  await model.fill(5)
  await model.restart()
  model.nowMs -= errorMs
  await model.fill(10)
  expect(await model.check()).toBe(0)
  const at = ageMs => model.host.until(model.archive.indexAtTime(model.nowMs - ageMs, model.nowMs))
  expect(await at(3_000)).toBe(22 * 19)
  expect(await at(12_000)).toBe(10 * 19)
  model.limits.keepMs = 25_000
  await model.restart()
  await model.fill(20)
  expect(await model.check()).toSatisfy(index => index > 15 * 19 && index <= 20 * 19)
})

test('a void log has no history, also after a restart', async () => {
  const model = await started()
  await model.fill(10)
  const old = { tag: model.messages[0].tag, index: 1 }
  model.cut(0)
  model.append(3)
  await model.settle()
  expect(await model.host.until(model.archive.has(old))).toBe(false)
  await model.restart()
  expect(await model.read(0)).toEqual(model.expected(0))
  await model.giveUp()
  expect(model.keptFiles).toEqual([])
})

test.each(['restart', 'undoReplacement'])('the history returns after a replacement that ends in %s', async end => {
  const model = await started()
  await model.fill(10)
  const { messages } = model
  model.journal.beginReplacement()
  model.messages = []
  model.install(false)
  model.append(30)
  model.messages = messages
  await (end === 'restart' ? model.restart() : model.journal.undoReplacement())
  model.install()
  model.append(3)
  await model.settle()
  await model.giveUp()
  expect(await model.read(0)).toEqual(model.expected(0))
})

test('a crash at any moment of a release leaves an unbroken history', async () => {
  for (let delayMs = 0; delayMs < 60; delayMs += byTier(7, 1)) {
    const model = await started()
    await model.fill(9)
    model.settle = () => model.host.sim.run(delayMs)
    await model.checkpoint()
    delete model.settle
    model.host.disk.cut()
    await model.open()
    expect(await model.read(0), `after ${delayMs} ms`).toEqual(model.expected(0))
  }
})

test('a malformed excerpt is refused', async () => {
  const model = await started()
  await model.fill(1)
  const excerpt = await model.host.until(model.archive.before({ tag: model.messages[0].tag, index: 5 }, () => true))
  const cutShort = excerpt.records.map(({ type, body }) => ({ type, body: type === 1 ? body.subarray(0, 22) : body }))
  expect(decodeExcerpt(encodeExcerpt(excerpt))).toBeDefined()
  for (const change of [
    { last: excerpt.after },
    { records: cutShort },
    { records: [{ type: 4, body: new Uint8Array() }] },
  ])
    expect(decodeExcerpt(encodeExcerpt({ ...excerpt, ...change }))).toBeUndefined()
  expect(decodeExcerpt(encodeExcerpt(excerpt).subarray(0, 50))).toBeUndefined()
})
