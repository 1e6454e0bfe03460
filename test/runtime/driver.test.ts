import { expect, test, vi } from 'vitest'
import { Outbox } from '../../src/protocol/contract/outbox.js'
import { Driver } from '../../src/runtime/driver.js'

/** A driver whose engine accepts every short turn, and has a deadline at 100 ms. */
function setUp() {
  const engine = {
    outbox: new Outbox(),
    deadlineMs: 100,
    crashTolerant: { shortDeadlineMs: Number.POSITIVE_INFINITY, endShortTurn: () => true, endQuietTurn: () => false },
    consume() {},
    endTurn: vi.fn(),
  }
  const deferred: (() => void)[] = []
  let nowMs = 0
  let timer = (): void => {}
  const clock = {
    now: () => nowMs,
    timeOfDay: () => nowMs,
    defer: (act: () => void) => deferred.push(act),
    arm(_atMs: number, fire: () => void) {
      timer = fire
    },
  }
  const fireAt = (atMs: number): void => {
    nowMs = atMs
    timer()
    for (const act of deferred.splice(0)) act()
  }
  const driver = new Driver(engine as never, { clock, network: {} } as never, {} as never, 0)
  driver.wake()
  fireAt(0)
  return { driver, engine, fireAt }
}

test('a timer that fires while a short turn is deferred makes it a full one', () => {
  const { driver, engine, fireAt } = setUp()
  driver.consume({} as never)
  fireAt(100)
  expect(engine.endTurn.mock.calls).toEqual([[0], [100]])
})

test('a callback is scheduled only once until it has run', () => {
  const { driver, fireAt } = setUp()
  const poll = vi.fn()
  for (const round of [1, 2]) {
    driver.schedule(10, poll)
    driver.schedule(10, poll)
    fireAt(10 * round)
    expect(poll).toHaveBeenCalledTimes(round)
  }
})
