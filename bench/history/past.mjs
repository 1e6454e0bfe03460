// Consumers that start in the past, on loopback.
import { randomInt } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { median } from '../../build/bench/harness/figures.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { labelOf } from '../stores/stores.mjs'
import { ALL, countFor, ONE_TOPIC } from './messages.mjs'
import { Testbed } from './testbed.mjs'

export const SETTINGS = { logMegabytes: [100, 1_074], messageBytes: 1_000, inFlight: 1_000, starts: 5 }

export const COLUMNS = {
  allPerSecond: 'all match: messages/s',
  fewPerSecond: '1 % match: messages/s',
  timeMs: 'start at a time, ms',
  cursorMs: 'start at a cursor, ms',
  readerMegabytes: "consumer's memory, MB",
  serverMegabytes: "a server's memory, MB",
  restartMs: "a server's start, ms",
}

/** Generous for what a log stores beside the payload of a message. */
const RECORD_BYTES = 200

/** Fills a log of each size in each system, and measures them in turns until the caller stops. Yields their rows. */
export async function* measure(systems, settings) {
  const cases = systems.flatMap(system => settings.logMegabytes.map(size => new FilledLog(system, size, settings)))
  try {
    for (const each of cases) await each.fill()
    for (;;) yield await measureShuffled(cases, async each => [each.label, await each.measure()])
  } finally {
    for (const each of cases) await each.stop()
  }
}

class FilledLog extends Testbed {
  #count
  #settings
  #reader

  constructor(system, megabytes, settings) {
    const count = countFor(1e6 * megabytes, settings.messageBytes)
    super(system, 2 * count * (settings.messageBytes + RECORD_BYTES))
    this.label = `${labelOf(system)}, ${megabytes.toLocaleString('en-US')} MB`
    this.#count = count
    this.#settings = settings
  }

  /** The reader falls behind by the whole log, which its peak memory includes. Catching up then warms it up. */
  async fill() {
    await this.startServers()
    const publisher = await this.addClient({ isPublisher: true })
    this.#reader = await this.addClient({})
    await this.#reader.ask(['subscribe', { ...ALL, from: 'now' }])
    const { messageBytes, inFlight } = this.#settings
    await publisher.ask(['publish', { count: this.#count, messageBytes, inFlight }])
    await this.#readAll()
  }

  async measure() {
    const processes = this.servers.map(({ process }) => process)
    processes.forEach(forgetPeak)
    const all = await this.#catchUp(ALL, this.#randomPlaces())
    const few = await this.#catchUp(ONE_TOPIC)
    return {
      allPerSecond: all.perSecond,
      fewPerSecond: few.perSecond,
      timeMs: await this.#resume(all.marks, true),
      cursorMs: await this.#resume(all.marks, false),
      readerMegabytes: peakMegabytes(this.#reader),
      serverMegabytes: Math.max(...processes.map(peakMegabytes)),
      restartMs: await this.restart(this.servers.at(-1)),
    }
  }

  /** The rate counts the messages of the log, whether they match or not. */
  async #catchUp(selection, marked) {
    const beginMs = performance.now()
    await this.#reader.ask(['subscribe', { ...selection, from: 'start' }])
    const marks = await this.#readAll(marked)
    return { marks, perSecond: (1_000 * this.#count) / (performance.now() - beginMs) }
  }

  #readAll(marked) {
    return this.#reader.ask(['read', { first: 0, end: this.#count, messageBytes: this.#settings.messageBytes, marked }])
  }

  async #resume(marks, isByTime) {
    const durationsMs = []
    for (const mark of marks) durationsMs.push(await this.#reader.ask(['resume', { mark, isByTime }]))
    return median(durationsMs)
  }

  /** One message in each part of the log, but never the last one. They differ in each round, so no cache has them. */
  #randomPlaces() {
    const { starts } = this.#settings
    const part = Math.floor((this.#count - 1) / starts)
    return Array.from({ length: starts }, (_, i) => i * part + randomInt(part))
  }
}

const forgetPeak = ({ pid }) => writeFileSync(`/proc/${pid}/clear_refs`, '5')

/** The largest resident memory of a process. */
const peakMegabytes = ({ pid }) => (1_024 * /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))[1]) / 1e6
