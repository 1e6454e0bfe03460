// @module-tag slow

import { MemoryStore, type Options } from 'express-rate-limit'
import { TuttiStore } from 'tutti/rate-limit'
import { SeededRandom, Simulation } from 'tutti/sim'
import { afterEach, expect, test, vi } from 'vitest'
import { membersOf } from '../setup/world.js'
import { SOAK } from '../tier.js'

/** What a `keyGenerator` may return. */
const KEYS = [
  'ann',
  '',
  undefined,
  'undefined',
  null,
  7,
  '7',
  true,
  '__proto__',
  'k'.repeat(5_000),
  '\ud800'.repeat(60),
  Symbol.iterator,
] as string[]
const SEEDS = Array.from({ length: SOAK ? 500 : 50 }, (_, i) => i + 1)

afterEach(() => void vi.useRealTimers())

test.each(SEEDS)('three stores count like one memory store, seed %i', async seed => {
  vi.useFakeTimers({ toFake: ['Date', 'performance', 'setTimeout', 'setInterval', 'clearInterval'], now: 1_000_000 })
  const random = new SeededRandom(seed)
  const pick = <const T>(items: readonly T[]): T => items[random.next() % items.length]
  const sim = new Simulation({ seed })
  const stores = (await membersOf(sim, ['a', 'b', 'c'])).map(group => new TuttiStore(group))
  const memory = new MemoryStore()
  const windowMs = pick([100, 1_000, 60_000])
  for (const store of [memory, ...stores]) store.init({ windowMs } as Options)
  const keys = [pick(KEYS), pick(KEYS), pick(KEYS)]
  await sim.run(200)

  for (let round = 0; round < 15; round++) {
    const store = pick(stores)
    for (let i = pick([1, 4, 12]); i > 0; i--) {
      const key = pick(keys)
      const step = random.next() % 16
      if (step < 8) expect(store.increment(key)).toEqual(await memory.increment(key))
      else if (step < 10) {
        // The middleware only takes back a hit that it has counted.
        if (await memory.get(key)) for (const each of [memory, store]) void each.decrement(key)
      } else if (step === 10) for (const each of [memory, store]) void each.resetKey(key)
      else if (step === 11) for (const each of [memory, store]) void each.resetAll()
      else if (step < 14) vi.advanceTimersByTime(pick([1, 20, 20, windowMs - 1, windowMs]))
      else await sim.run(pick([0.1, 1, 5]))
      expect(await memory.get(key)).toEqual(store.get(key))
    }
    for (let i = 0; i < 3; i++) {
      vi.advanceTimersByTime(20)
      await sim.run(20)
    }
    for (const key of keys) expect(stores.map(each => each.get(key))).toEqual(Array(3).fill(await memory.get(key)))
  }
})
