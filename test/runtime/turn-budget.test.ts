import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { TURN_STEPS, TurnBudget } from '../../src/runtime/turn-budget.js'

/** Runs loops whose steps take `stepMs` each, and returns for each turn the loop of every step. */
async function turnsOf(loops: number, steps: number, stepMs: number): Promise<number[][]> {
  let nowMs = 0
  const turns: number[][] = [[]]
  const budget = new TurnBudget({ now: () => nowMs }, () => setImmediate().then(() => void turns.push([])))
  const run = async (loop: number) => {
    for (let step = 0; step < steps; step++) {
      if (budget.spend()) await budget.renewed()
      turns.at(-1)!.push(loop)
      nowMs += stepMs
    }
  }
  await Promise.all(Array.from({ length: loops }, (_, loop) => run(loop)))
  return turns
}

test('any number of loops share 10 ms of a turn', async () => {
  expect((await turnsOf(100, 3, 1)).map(turn => turn.length)).toEqual(Array(30).fill(10))
})

test('loops take turns, even if each step outlasts the budget', async () => {
  expect((await turnsOf(2, 3, 50)).join(' ')).toBe('0 0 1 0 1 1')
})

test('the number of steps ends a turn in which the clock stands still', async () => {
  expect((await turnsOf(1, 2 * TURN_STEPS + 1, 0)).map(turn => turn.length)).toEqual([TURN_STEPS, TURN_STEPS, 1])
})

test('cheap steps overrun the time by less than eight', async () => {
  expect((await turnsOf(1, 2_000, 1 / 128))[0]).toHaveLength(1_280 + 7)
})
