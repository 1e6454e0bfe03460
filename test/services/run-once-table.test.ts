import { expect, test } from 'vitest'
import { CRON_MARK, RUN_ONCE_MACHINE, type RunWinners } from '../../src/services/machines/run-once.js'
import { FEATURES } from '../../src/wire/features.js'

const FEATURES_OF_0_10 = 0x7f_7fff_fffd

const runOf = (job: string, second: number) => `${job}:${new Date(second * 1_000).toISOString()}`

function claim(winners: RunWinners, key: string, isCron: boolean, features = FEATURES): boolean {
  const isNew = !winners.has(key)
  RUN_ONCE_MACHINE.beforeChange!(winners, { features })
  RUN_ONCE_MACHINE.apply(winners, { key, id: `a 1${isCron ? CRON_MARK : ''}` }, undefined as never)
  return isNew && winners.has(key)
}

function runOften(winners: RunWinners, from: number, to: number, features = FEATURES): RunWinners {
  for (let second = from; second < to; second++) claim(winners, runOf('report', second), true, features)
  return winners
}

test('a frequent job pushes out neither a key nor the last run of another job, and repeats no run', () => {
  const winners: RunWinners = new Map()
  const claims = () => [claim(winners, 'backup', false), claim(winners, runOf('daily', 0), true)]
  expect(claims()).toEqual([true, true])
  runOften(winners, 0, 10_500)
  expect([...claims(), claim(winners, runOf('report', 7), true), winners.size]).toEqual([false, false, false, 10_003])
  expect(claim(winners, runOf('daily', 86_400), true)).toBe(true)
})

test('other keys push out each other, but no run', () => {
  const winners: RunWinners = new Map()
  claim(winners, runOf('daily', 0), true)
  for (let key = 0; key <= 10_000; key++) claim(winners, `${key}`, false)
  expect([winners.has(runOf('daily', 0)), winners.has('0'), winners.has('1')]).toEqual([true, false, true])
})

test('a run that is claimed after a later one still happens', () => {
  expect(claim(runOften(new Map(), 5, 6), runOf('report', 4), true)).toBe(true)
})

test('in a log of 0.10, all keys share one bound', () => {
  const winners: RunWinners = new Map()
  claim(winners, 'backup', false)
  runOften(winners, 0, 10_000, FEATURES_OF_0_10)
  expect([winners.has('backup'), winners.size]).toEqual([false, 10_000])
})

test('a copy from a snapshot goes on like its original', { tags: 'slow' }, () => {
  const original: RunWinners = new Map()
  const phases = [FEATURES, FEATURES, FEATURES_OF_0_10, FEATURES]
  for (const [phase, features] of phases.entries()) {
    const copy = new Map(original)
    for (const winners of [original, copy])
      for (let i = phase * 16_000; i < (phase + 1) * 16_000; i++)
        claim(winners, runOf(i % 3 === 0 ? 'report' : `job ${i % 17_000}`, i - (i % 7) * 5), i % 11 > 0, features)
    expect([...copy].join()).toBe([...original].join())
  }
  expect(original.size).toBeLessThanOrEqual(30_000)
})
