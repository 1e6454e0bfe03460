// @module-tag slow

import { expect, it } from 'vitest'
import type { LogPort } from '../../src/base/ports.js'
import { SeededRandom } from '../../src/sim/random.js'
import { EVERY_CASE, SOAK } from '../tier.js'
import { type SimHost, simHost, writeInFormat } from './hosts.js'
import { chunksIn, chunksOf, entry, Progress, readAll, textsOf } from './log-suite.js'

const SEEDS = SOAK ? 3_000 : EVERY_CASE ? 200 : 80
const LIVES = 8
const SEGMENT_BYTES = 3_000

/** The parts of a log that must still be there at its next start. */
interface Promised {
  /** Last record that must survive a crash. */
  written: number
  /** Last record that must survive a power cut. */
  synced: number
  checkpoint: number
}

/** The text of a record or a checkpoint is its number, with zeros before it. */
async function check(host: SimHost, log: LogPort, promised: Promised): Promise<void> {
  expect(log.last).toBeGreaterThanOrEqual(promised.written)
  const checkpoint = log.checkpoints.at(-1) ?? 0
  expect(checkpoint).toBeGreaterThanOrEqual(promised.checkpoint)
  // Otherwise new records would get numbers that the checkpoint covers.
  expect(checkpoint).toBeLessThanOrEqual(log.last)
  if (checkpoint > 0) {
    const chunks = await host.until(chunksIn(log, checkpoint))
    expect(chunks.map(Number)).toEqual([checkpoint, checkpoint])
  }
  const records = await host.until(readAll(log))
  expect(textsOf(records).map(Number)).toEqual(records.map(({ number }) => number))
  const [first = log.last + 1] = records.map(({ number }) => number)
  expect(first).toBeLessThanOrEqual(checkpoint + 1)
  expect(first + records.length - 1).toBe(log.last)
}

/** Uses the log for a while, with checkpoints that may be incomplete at the end. */
async function use(host: SimHost, log: LogPort, random: SeededRandom, promised: Promised): Promise<Progress> {
  const progress = new Progress()
  log.start(progress)
  let isSaving = false
  const save = async (upTo: number) => {
    isSaving = true
    await log.save(upTo, chunksOf(String(upTo), String(upTo)))
    promised.checkpoint = upTo
    if (random.chance(0.7)) log.release(upTo)
    isSaving = false
  }
  for (let turns = random.below(40); turns > 0; turns--) {
    const begin = log.last + 1
    const texts = Array.from({ length: 1 + random.below(3) }, (_, i) =>
      String(begin + i).padStart(random.below(400), '0'),
    )
    log.append(texts.map(entry), random.chance(0.1))
    if (!isSaving && random.chance(0.1)) void save(log.last)
    await host.sim.run(random.between(0, 8))
  }
  // After a while without records, the log writes a block without any. The next record needs a new segment.
  if (random.chance(0.3)) {
    await host.sim.run(100)
    log.append([entry(String(log.last + 1).padStart(SEGMENT_BYTES, '0'))], false)
    await host.sim.run(random.between(0, 3))
  }
  return progress
}

/**
 * Plays one life after another on one disk. Each of them ends at a random time, by a crash or a power cut. With an
 * even seed, the log begins in an earlier format.
 */
async function play(seed: number): Promise<void> {
  const host = simHost(seed)
  const random = new SeededRandom(seed + 1000)
  const settings = { sync: random.pick(['always', 'interval', 'never'] as const), segmentBytes: SEGMENT_BYTES }
  const promised = { written: 0, synced: 0, checkpoint: 0 }
  if (seed % 2 === 0) await writeInFormat(host, 1, [])
  for (let life = 0; life < LIVES; life++) {
    const opening = host.open(settings)
    // Some lives end while the log is being opened.
    if (random.chance(0.2)) await host.sim.run(random.between(0, 10))
    else {
      const log = await host.until(opening)
      await check(host, log, promised)
      const { last } = log
      const { writtenTo, syncedTo } = await use(host, log, random, promised)
      promised.written = Math.max(last, writtenTo)
      promised.synced = Math.max(last, syncedTo)
    }
    if (random.chance(0.5)) {
      host.disk.cut()
      promised.written = promised.synced
    } else host.disk.crash()
  }
}

it('a crash loses no written record, and a power cut no synced one and no checkpoint', async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    await play(seed).catch(error => {
      throw new Error(`seed ${seed}`, { cause: error })
    })
  }
})
