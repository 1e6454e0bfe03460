import { expect, test, vi } from 'vitest'
import { Outbox } from '../../src/protocol/contract/outbox.js'
import { Driver } from '../../src/runtime/driver.js'

/** A driver whose engine accepts every short turn, and has a deadline at 100 ms. */
function setUp() {
  const engine = {
    outbox: new Outbox(),
    deadlineMs: 100,
    crashTolerant: { endShortTurn: vi.fn(() => true), onResumed: vi.fn() },
    submit() {},
    endTurn: vi.fn(),
  }
  const deferred: (() => void)[] = []
  let timer = (): void => {}
  const clock = {
    nowMs: 0,
    suspendedMs: 0,
    armedAtMs: undefined as number | undefined,
    now: () => clock.nowMs,
    timeOfDay: () => clock.nowMs + clock.suspendedMs,
    defer: (act: () => void) => deferred.push(act),
    arm(atMs: number, fire: () => void) {
      clock.armedAtMs = atMs
      timer = fire
    },
    disarm() {
      clock.armedAtMs = undefined
    },
  }
  const endTurn = (): void => {
    for (const act of deferred.splice(0)) act()
  }
  const fireAt = (atMs: number): void => {
    clock.nowMs = atMs
    timer()
    endTurn()
  }
  const driver = new Driver(engine as never, { clock, network: {} } as never, {} as never, 0)
  driver.wake()
  fireAt(0)
  return { driver, engine, clock, endTurn, fireAt }
}

test('the timer causes a turn only if the deadline has not moved', () => {
  const { engine, clock, fireAt } = setUp()
  engine.deadlineMs = 150
  fireAt(100)
  expect(clock.armedAtMs).toBe(150)
  fireAt(150)
  expect(engine.crashTolerant.endShortTurn.mock.calls).toEqual([[150]])
  expect(engine.endTurn.mock.calls).toEqual([[0]])
})

test('a timer whose deadline has moved still notices a suspension of the host', () => {
  const { engine, clock, fireAt } = setUp()
  engine.deadlineMs = 150
  clock.suspendedMs = 5_000
  fireAt(100)
  expect(engine.crashTolerant.onResumed.mock.calls).toEqual([[5_000, 100]])
  expect(engine.endTurn.mock.calls).toEqual([[0], [100]])
})

test('a feed moves the timer only if it would fire before the next message', () => {
  const { driver, engine, clock, endTurn } = setUp()
  const armed = [10, 20, 30, 40, 50].map(nowMs => {
    clock.nowMs = nowMs
    driver.submit(new Uint8Array(), null, 0, 0 as never)
    engine.deadlineMs = nowMs + 25
    endTurn()
    return clock.armedAtMs
  })
  expect(armed).toEqual([35, 35, 55, 55, 75])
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
