import { expect, test } from 'vitest'
import { missingClaims, type RunClaim, runOnceMachine } from '../../src/services/machines/run-once.js'
import { CRON_MARK, type RunTable } from '../../src/services/machines/run-once-table.js'
import { packState, unpackState } from '../../src/services/msgpack/index.js'
import { FEATURES, REQUIRED_FEATURES } from '../../src/wire/features.js'

const FEATURES_OF_0_10 = 0x7f_7fff_fffd

let nowMs = 0
const MACHINE = runOnceMachine({ now: () => nowMs })

const runOf = (job: string, second: number) => `${job}:${new Date(second * 1_000).toISOString()}`

function change(winners: RunTable, claim: RunClaim, features = FEATURES): void {
  MACHINE.beforeChange!(winners, { features })
  MACHINE.apply(winners, claim, undefined as never)
}

function claim(winners: RunTable, key: string, isCron: boolean, features = FEATURES, keepMs = 0): boolean {
  const isNew = !winners.has(key)
  change(winners, isCron ? { key, id: `a 1${CRON_MARK}` } : { key, id: 'a 1', keepMs, timeOfDayMs: 0 }, features)
  return isNew && winners.has(key)
}

function restored(parts: Iterable<Uint8Array>): RunTable {
  const decoder = MACHINE.decoder!()
  for (const part of parts) decoder.write(part)
  return decoder.end()
}

const bytesOf = (winners: RunTable) => Buffer.concat([...MACHINE.snapshot!(winners)])

/** Has the keys from 0 on. */
function filled(count: number, keepMsOf = (_: number) => 1_000, features = FEATURES): RunTable {
  const winners = MACHINE.initial()
  for (let i = 0; i < count; i++) claim(winners, `${i}`, false, features, keepMsOf(i))
  return winners
}

function runOften(winners: RunTable, from: number, to: number, features = FEATURES): RunTable {
  for (let second = from; second < to; second++) claim(winners, runOf('report', second), true, features)
  return winners
}

test('a frequent job pushes out neither a key nor the last run of another job, and repeats no run', () => {
  const winners = MACHINE.initial()
  const claims = () => [claim(winners, 'backup', false), claim(winners, runOf('daily', 0), true)]
  expect(claims()).toEqual([true, true])
  runOften(winners, 0, 10_500)
  expect([...claims(), claim(winners, runOf('report', 7), true), winners.size]).toEqual([false, false, false, 10_003])
  expect(claim(winners, runOf('daily', 86_400), true)).toBe(true)
})

test('keys without an age push out each other, but no run', () => {
  const winners = MACHINE.initial()
  claim(winners, runOf('daily', 0), true)
  for (let key = 0; key <= 10_000; key++) claim(winners, `${key}`, false)
  expect([winners.has(runOf('daily', 0)), winners.has('0'), winners.has('1')]).toEqual([true, false, true])
})

test('a run that is claimed after a later one still happens', () => {
  expect(claim(runOften(MACHINE.initial(), 5, 6), runOf('report', 4), true)).toBe(true)
})

test('in a log of 0.10, all keys share one bound', () => {
  const winners = MACHINE.initial()
  claim(winners, 'backup', false)
  runOften(winners, 0, 10_000, FEATURES_OF_0_10)
  expect([winners.has('backup'), winners.size]).toEqual([false, 10_000])
})

test('a copy from a snapshot goes on like its original', { tags: 'slow' }, () => {
  const original = MACHINE.initial()
  const phases = [REQUIRED_FEATURES, REQUIRED_FEATURES, FEATURES_OF_0_10, FEATURES, FEATURES, REQUIRED_FEATURES]
  for (const [phase, features] of phases.entries()) {
    const copy = restored(MACHINE.snapshot!(original))
    for (const winners of [original, copy])
      for (let i = phase * 16_000; i < (phase + 1) * 16_000; i++)
        claim(
          winners,
          runOf(i % 3 === 0 ? 'report' : `job ${i % 17_000}`, i - (i % 7) * 5),
          i % 11 > 0,
          features,
          i % 2,
        )
    expect(bytesOf(copy).equals(bytesOf(original))).toBe(true)
  }
  expect(original.size).toBeLessThanOrEqual(30_000)
})

test('a key goes only if it is old and not among the last 10,000, whatever the ages of the others', () => {
  const winners = filled(10_004, i => (i % 2 === 0 ? 5_000 : 1_000))
  nowMs += 999
  expect(winners.findOld()).toEqual([])
  nowMs += 1
  const [{ key, id }] = winners.findOld()
  for (const report of [
    { key: '2', id: 'another' },
    { key: '5', id },
    { key, id },
  ])
    change(winners, { ...report, isOld: true })
  expect([...'012345'].map(each => winners.has(each))).toEqual([true, false, true, false, true, true])
  expect(winners.findOld()).toEqual([])
})

test('a view of 0.11 has only the last 10,000 keys, and takes a report for a claim', () => {
  expect(filled(10_500, undefined, REQUIRED_FEATURES).size).toBe(10_000)
  const winners = filled(10_500)
  change(winners, { key: '0', id: 'a 1', isOld: true }, REQUIRED_FEATURES)
  expect([winners.size, winners.has('0'), winners.has('500')]).toEqual([10_000, true, false])
})

test('a large snapshot is a packed Map in small parts, and keeps the ages', { tags: 'slow' }, () => {
  const winners = filled(50_000)
  nowMs += 600
  const parts = [...MACHINE.snapshot!(winners)]
  expect(Math.max(...parts.map(({ length }) => length))).toBeLessThan(140_000)
  nowMs += 1e6
  const copy = restored([packState(unpackState(Buffer.concat(parts)))])
  expect([copy.size, copy.memory.bytes, copy.findOld()]).toEqual([50_000, winners.memory.bytes, []])
  nowMs += 400
  for (const { key, id } of copy.findOld()) change(copy, { key, id, isOld: true })
  expect([copy.size, copy.has('39999'), copy.has('40000')]).toEqual([10_000, false, true])
  expect(() => restored(parts.slice(0, -1))).toThrow('not a whole snapshot')
})

test('a merge keeps the age of a key', () => {
  expect(missingClaims(filled(2), filled(1))).toEqual([{ key: '1', id: 'a 1', keepMs: 1_000, timeOfDayMs: 0 }])
})
