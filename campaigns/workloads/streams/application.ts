import { finished } from 'node:stream/promises'
import type { TuttiError } from '../../../src/base/errors.js'
import type { Member } from '../../../src/base/types.js'
import type { Channel } from '../../../src/group/channel.js'
import type { Group } from '../../../src/group/group.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { GroupReadStream } from '../../../src/services/streams/read-stream.js'
import type { GroupWriteStream } from '../../../src/services/streams/write-stream.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import { offerAt } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import { idOf, type StreamReading, type StreamRecord } from './history.js'

const WINDOW_BYTES = 16_384
const CHANNEL = 'files'
const LENGTHS = [0, 1, 700, 5_000, 40_000, 40_000, 100_000]
const WRITE_BYTES = [1, 300, 5_000, 20_000]

/** Each stream is a slice of this cycle, whose length is prime, and starts at a different offset. */
const CYCLE = Buffer.from(Array.from({ length: 65_521 }, (_, i) => Math.imul(i * i, 0x9e3779b1) >>> 24))
const TWO_CYCLES = Buffer.concat([CYCLE, CYCLE])

function contentOf(number: number, offset: number, length: number): Buffer {
  const at = (number * 4_099 + offset) % CYCLE.length
  return TWO_CYCLES.subarray(at, at + length)
}

/** A stream of the run, with what its readers need to judge it. */
export interface Written {
  readonly record: StreamRecord
  readonly writer: GroupWriteStream
  /** Bytes whose writes have called back. */
  confirmedBytes: number
}

/** What the applications of one run share. */
export interface StreamsStage {
  readonly random: SeededRandom
  readonly timeline: Timeline
  /** The streams, by number. */
  readonly streams: Written[]
  /** The process that has, or had, that member. */
  applicationOf(member: Member): Streamer | undefined
  /** Calls `look` whenever that member installs a view. Returns a function that ends this. */
  onView(group: Group, look: () => void): () => void
}

/** Writes streams, and reads those of others: quickly, slowly, partly or not at all. */
export class Streamer implements Application {
  readonly process: HostProcess
  /** The channels on which it has a listener. The empty string stands for the group. */
  readonly listensOn: readonly string[]
  /** Its incarnations so far. */
  readonly lives = new Set<string>()
  readonly #stage: StreamsStage
  readonly #open = new Set<StreamRecord | StreamReading>()

  constructor(process: HostProcess, stage: StreamsStage, options: JoinOptions) {
    this.process = process
    this.#stage = stage
    this.listensOn = ['', CHANNEL].filter(() => stage.random.chance(0.85))
    this.#join(options).catch(error => stage.timeline.onFailed(process.host, error))
  }

  get unfinished(): string | undefined {
    return this.#open.size === 0 ? undefined : `has ${this.#open.size} open streams`
  }

  onStopped(): void {
    if (!this.process.isLeaving) for (const each of this.#open) each.outcome ??= 'crashed'
  }

  /** Starts a stream, between two ordinary messages. */
  act(isCalm: boolean): void {
    const { group, isActive } = this.process
    if (!isActive) return
    offerAt(this.process, 'before')
    this.#write(group!, isCalm)
    offerAt(this.process, 'after')
  }

  async #join(options: JoinOptions): Promise<void> {
    const { host } = this.process
    const group = await this.process.join({ ...options, limits: { windowBytesMax: WINDOW_BYTES } })
    this.lives.add(group.self.incarnation)
    group.on('rejoining', incarnation => this.lives.add(incarnation))
    group.on('message', () => {})
    group.on('reset', () => {})
    group.on('error', error => this.process.isRunning && this.#stage.timeline.onFailed(host, error))
    group.on('excluded', () => this.#stage.timeline.count(host, 'exclusions'))
    group.on('merged', (_, won) => won || this.#stage.timeline.count(host, 'lost merges'))
    for (const channel of this.listensOn)
      messengerOf(group, channel).on('stream', stream => void this.#read(group, channel, stream))
  }

  async #write(group: Group, isCalm: boolean): Promise<void> {
    const { random, streams } = this.#stage
    const number = streams.length
    const channel = random.pick(['', '', CHANNEL])
    const record: StreamRecord = {
      name: `stream ${number}`,
      sender: this.process.id,
      channel,
      isCalm,
      writtenBytes: 0,
      isEnded: false,
      views: [],
      readings: [],
    }
    const writer = messengerOf(group, channel).createWriteStream({ number })
    const written = { record, writer, confirmedBytes: 0 }
    streams.push(written)
    this.#open.add(record)
    this.#stage.timeline.count(this.process.host, 'streams', `${record.name} on "${channel}"`)
    const unwatch = this.#watchViews(group, record)
    for (const name of ['finish', 'error'])
      writer.on(name, () => writer.isConcluded && this.#takeReceipts(group, written))
    this.#produce(written, number)
    const error: TuttiError | undefined = await finished(writer).catch(error => error)
    unwatch()
    if (writer.receivers.length > 0) record.receivers = writer.receivers.map(({ member }) => idOf(member))
    record.outcome ??= error?.code ?? 'finished'
    this.#open.delete(record)
    this.#stage.timeline.count(
      this.process.host,
      `writers: ${record.outcome}`,
      `${record.name} ${error?.message ?? ''}`,
    )
  }

  /** The events of a group with logs can lag behind its view, so this follows the views as they are installed. */
  #watchViews(group: Group, record: StreamRecord): () => void {
    const look = (): void => {
      const others = group.view.members.filter(({ incarnation }) => incarnation !== group.self.incarnation)
      record.views.push(others.map(idOf))
    }
    look()
    return this.#stage.onView(group, look)
  }

  async #produce(written: Written, number: number): Promise<void> {
    const { record, writer } = written
    const { random } = this.#stage
    const length = random.pick(LENGTHS)
    const abortAt = !record.isCalm && random.chance(0.15) ? random.below(length + 1) : Number.POSITIVE_INFINITY
    const pauseMs = random.pick([0, 0, 2, 40])
    while (this.process.isRunning && !writer.destroyed) {
      if (record.writtenBytes >= abortAt) {
        record.outcome = 'aborted'
        return void writer.destroy(random.chance(0.5) ? new Error('the source has failed') : undefined)
      }
      if (record.writtenBytes === length) {
        record.isEnded = true
        return void writer.end()
      }
      const chunk = contentOf(
        number,
        record.writtenBytes,
        Math.min(random.pick(WRITE_BYTES), length - record.writtenBytes),
      )
      const upTo = record.writtenBytes + chunk.length
      record.writtenBytes = upTo
      const confirmed = new Promise<void>(resolve => {
        writer.write(chunk, error => {
          if (!error) written.confirmedBytes = upTo
          resolve()
        })
      })
      if (writer.writableNeedDrain) await confirmed
      await this.process.sleep(pauseMs)
    }
  }

  #takeReceipts(group: Group, { record, writer }: Written): void {
    record.receipts = writer.receivers.map(({ member, state, bytesRead }) => {
      const id = idOf(member)
      const since = record.views.findIndex(others => others.includes(id))
      const reading = record.readings.find(each => each.member === id)
      this.#stage.timeline.count(group.self.name, `receivers: ${state}`, `${record.name} ${id}`)
      return {
        member: id,
        state,
        bytesRead,
        hasRemained: record.views.slice(since).every(others => others.includes(id)),
        listens: this.#stage.applicationOf(member)?.listensOn.includes(record.channel) ?? false,
        reading: reading && { ...reading },
      }
    })
  }

  async #read(group: Group, channel: string, stream: GroupReadStream): Promise<void> {
    const { random, streams } = this.#stage
    const number = stream.meta.number as number
    const written = streams[number]
    const { record } = written
    const reading: StreamReading = {
      member: idOf(group.self),
      from: this.#stage.applicationOf(stream.from)!.process.id,
      channel,
      bytes: 0,
      isIntact: true,
      leadBytesMax: 0,
      leadBytesAllowed: WINDOW_BYTES + stream.readableHighWaterMark + WINDOW_BYTES / 4,
      isStored: random.chance(0.6),
    }
    record.readings.push(reading)
    this.#open.add(reading)
    stream.on('end', () => {
      reading.outcome ??= 'ended'
    })
    stream.on('error', error => {
      reading.outcome ??= (error as TuttiError).code
    })
    const consuming = this.#consume(stream, reading, number)
    if (!reading.isStored) await stream.waitUntil(consuming.then(() => this.#store(reading)))
    await consuming
    this.#open.delete(reading)
    this.#stage.timeline.count(
      this.process.host,
      `readers: ${reading.outcome}`,
      `${record.name} after ${reading.bytes} bytes`,
    )
  }

  async #consume(stream: GroupReadStream, reading: StreamReading, number: number): Promise<void> {
    const { random, streams } = this.#stage
    const written = streams[number]
    const quitAt = !written.record.isCalm && random.chance(0.15) ? random.pick([0, 3_000, 30_000]) : Infinity
    const pauseMs = random.pick([0, 0, 1, 30])
    const closed = new Promise(resolve => stream.on('close', resolve))
    stream.on('data', (chunk: Buffer) => {
      const { writer, confirmedBytes } = written
      if (writer.receivers.some(({ member, state }) => idOf(member) === reading.member && state === 'reading'))
        reading.leadBytesMax = Math.max(reading.leadBytesMax, confirmedBytes - reading.bytes)
      reading.isIntact &&= chunk.equals(contentOf(number, reading.bytes, chunk.length))
      reading.bytes += chunk.length
      if (pauseMs > 0 || reading.bytes > quitAt) rest(pauseMs)
    })
    const rest = async (ms: number): Promise<void> => {
      stream.pause()
      await this.process.sleep(ms)
      if (!this.process.isRunning && !this.process.isLeaving) return
      if (reading.bytes < quitAt || stream.readableEnded) return void stream.resume()
      reading.outcome ??= 'destroyed'
      stream.destroy(random.chance(0.5) ? new Error('the disk is full') : undefined)
    }
    await rest(random.pick([0, 0, 20, 300]))
    await closed
  }

  async #store(reading: StreamReading): Promise<void> {
    await this.process.sleep(this.#stage.random.pick([1, 50]))
    reading.isStored = true
  }
}

const messengerOf = (group: Group, channel: string): Pick<Channel, 'createWriteStream'> & NodeJS.EventEmitter =>
  channel === '' ? group : group.channel(channel, { receive: false })
