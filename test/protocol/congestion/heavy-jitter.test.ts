import { expect, test } from 'vitest'
import type { Round } from '../../../src/protocol/congestion/controller.js'
import { HeavyJitter } from '../../../src/protocol/congestion/delay-controller.js'

test.each<[string, Partial<Round>, number]>([
  ['a lasting backlog', {}, 16],
  ['a feed that keeps up', { wasAppLimited: true }, 30],
  ['the steady rate of a full link', { bytesPerMs: 235 }, 1],
  ['a very long delay', { delayMs: 300 }, 0],
  ['stalls that explain the delay', { delayMs: 60, stallMs: 20 }, 0],
  ['stalls that do not', { stallMs: 20 }, 16],
  ['little jitter', { jitterMs: 1 }, 0],
  ['loss', { lost: 1 }, 0],
  ['several streams', { streams: 2 }, 16],
])('the number of rounds whose delay counts as jitter, with %s', (_, changes, count) => {
  const jitter = new HeavyJitter()
  const rounds = Array.from({ length: 30 }, (_, i) => {
    const sender = { bytesPerMs: 300 + 200 * (i % 2), wasAppLimited: i === 0 }
    return { jitterMs: 8, delayMs: 170, stallMs: 0, lost: 0, streams: 1, ...sender, ...changes } as Round
  })
  expect(rounds.filter(round => jitter.endRound(round, round.stallMs))).toHaveLength(count)
})
