import { beforeEach, describe, expect, test } from 'vitest'
import { type GapSource, NackScheduler } from '../../../src/protocol/multicast/nack-scheduler.js'
import { distance, plus, serial } from '../../../src/wire/seqno.js'

/** Knows which numbers have arrived, without their packets. */
class Window implements GapSource {
  next: number
  last: number
  readonly #arrived = new Set<number>()

  constructor(next: number) {
    this.next = next
    this.last = plus(next, -1)
  }

  has(seq: number): boolean {
    return this.#arrived.has(seq)
  }

  arrive(...seqs: number[]): void {
    for (const seq of seqs) {
      this.#arrived.add(seq)
      if (distance(seq, this.last) > 0) this.last = seq
    }
    while (this.#arrived.has(this.next)) this.next = plus(this.next, 1)
  }
}

const A = 0
const B = 1

let timing: ReturnType<typeof newTiming>
let nacks: NackScheduler
let a: Window
let b: Window

function newTiming(suppresses: boolean) {
  return {
    suppresses,
    waitTrips: 50,
    samples: [] as number[],
    timeouts: 0,
    tripsMs: [1, 1],
    backoffTrips(): number {
      return this.waitTrips
    },
    toMs(rank: number): number {
      return this.tripsMs[rank]
    },
    timeoutMs: (round: number) => 20 * 2 ** round,
    onRepaired(ms: number): void {
      this.samples.push(ms)
    },
    onTimeout(): void {
      this.timeouts++
    },
  }
}

function start(suppresses: boolean, rangesMax?: number): void {
  timing = newTiming(suppresses)
  nacks = new NackScheduler(timing, rangesMax)
  a = new Window(1)
  b = new Window(1)
}

/** Packets of `window` arrive in one turn. */
function arrive(rank: number, window: Window, ...seqs: number[]): void {
  window.arrive(...seqs)
  if (distance(window.last, window.next) >= 0) nacks.onGap(rank, window)
}

/** The requests of this turn, as `rank/round: first+count ...`. */
function tick(nowMs: number): string[] {
  const asked: string[] = []
  nacks.tick(nowMs, (rank, gaps) => {
    for (const { round, ranges } of gaps) {
      const parts: string[] = []
      for (let i = 0; i < ranges.length; i += 2) parts.push(`${ranges[i]}+${ranges[i + 1]}`)
      asked.push(`${rank}/${round}: ${parts.join(' ')}`)
    }
  })
  return asked
}

describe('in a small group', () => {
  beforeEach(() => start(false))

  test('without loss the scheduler sends no NACK and needs no timer', () => {
    arrive(A, a, 1, 2, 3)
    expect(nacks.deadlineMs).toBe(Number.POSITIVE_INFINITY)
    expect(tick(100)).toEqual([])
  })

  test('one NACK at the end of the turn requests all gaps of all origins', () => {
    arrive(A, a, 1, 4, 5, 8)
    arrive(B, b, 2)
    expect(nacks.deadlineMs).toBeLessThanOrEqual(100)
    expect(tick(100)).toEqual(['0/0: 2+2 6+2', '1/0: 1+1'])
    expect(nacks.deadlineMs).toBe(120)
  })

  test('a gap that the same turn fills is not requested: the packet was late, not lost', () => {
    arrive(A, a, 1, 3)
    arrive(A, a, 2)
    expect(tick(100)).toEqual([])
    expect(nacks.deadlineMs).toBe(Number.POSITIVE_INFINITY)
  })

  test('skipped rounds end at once for a gap that was requested, and never begin for a new one', () => {
    arrive(A, a, 2)
    arrive(B, b, 2)
    expect(tick(100)).toEqual(['0/0: 1+1', '1/0: 1+1'])
    nacks.skipTo(A, a, 2)
    expect(tick(101)).toEqual(['0/2: 1+1', '1/0: 1+1'])
    expect(timing.timeouts).toBe(0)
    nacks.skipTo(A, a, 2)
    expect(tick(102)).toEqual([])
    arrive(A, a, 1, 4)
    expect(tick(103)).toEqual(['0/2: 3+1'])
  })

  test('a gap is requested once in each round, and each round is one higher', () => {
    arrive(A, a, 2)
    expect(tick(100)).toEqual(['0/0: 1+1'])
    arrive(A, a, 3)
    expect(tick(101)).toEqual([])
    expect(tick(119.9)).toEqual([])
    expect(tick(120)).toEqual(['0/1: 1+1'])
    expect(nacks.deadlineMs).toBe(160)
    expect(tick(160)).toEqual(['0/2: 1+1'])
    expect(nacks.deadlineMs).toBe(240)
    expect(timing.timeouts).toBe(2)
  })

  test('a new gap is requested at once, together with the gap before it, whose NACK may have been lost', () => {
    arrive(A, a, 2)
    expect(tick(100)).toEqual(['0/0: 1+1'])
    arrive(A, a, 4)
    expect(tick(105)).toEqual(['0/0: 1+1 3+1'])
    arrive(A, a, 6)
    expect(tick(110)).toEqual(['0/0: 3+1 5+1'])
    expect(tick(120)).toEqual(['0/1: 1+1', '0/0: 5+1'])
    expect(tick(125)).toEqual(['0/1: 1+1 3+1'])
    expect(tick(130)).toEqual(['0/1: 3+1 5+1'])
  })

  test('stretches that time out together are requested together, each with its own round', () => {
    arrive(A, a, 2)
    tick(100)
    tick(120)
    arrive(A, a, 4)
    expect(tick(130)).toEqual(['0/1: 1+1', '0/0: 3+1'])
    arrive(A, a, 6)
    expect(tick(131)).toEqual(['0/0: 3+1 5+1'])
    expect(tick(160)).toEqual(['0/2: 1+1', '0/1: 3+1 5+1'])
    expect(timing.timeouts).toBe(2)
  })

  test('a repeated NACK names only the packets that are still missing', () => {
    arrive(A, a, 1, 6)
    expect(tick(100)).toEqual(['0/0: 2+4'])
    arrive(A, a, 2, 4)
    expect(tick(120)).toEqual(['0/1: 3+1 5+1'])
  })

  test('the next NACK does not name packets that have arrived since the last one', () => {
    arrive(A, a, 2, 5)
    expect(tick(100)).toEqual(['0/0: 1+1 3+2'])
    arrive(A, a, 3, 7)
    expect(tick(102)).toEqual(['0/0: 1+1 4+1 6+1'])
  })

  test('a filled stretch is dropped although an older gap is still open', () => {
    arrive(A, a, 2)
    tick(100)
    arrive(A, a, 4)
    tick(105)
    arrive(A, a, 3)
    tick(106)
    expect(tick(120)).toEqual(['0/1: 1+1'])
    expect(tick(125)).toEqual([])
    expect(timing.timeouts).toBe(1)
    expect(nacks.deadlineMs).toBe(160)
  })

  test('after all gaps are filled no timer runs, and a later gap begins with round 0', () => {
    arrive(A, a, 2)
    tick(100)
    arrive(A, a, 1)
    expect(tick(120)).toEqual([])
    expect(timing.timeouts).toBe(0)
    expect(nacks.deadlineMs).toBe(Number.POSITIVE_INFINITY)
    arrive(A, a, 4)
    expect(tick(130)).toEqual(['0/0: 3+1'])
  })

  test('the time until a repair is measured once for each NACK, and never for a packet that was requested twice', () => {
    arrive(A, a, 1, 4)
    tick(100)
    arrive(A, a, 6)
    tick(105)
    nacks.onFilled(A, 5, 112)
    nacks.onFilled(A, 2, 113)
    nacks.onFilled(A, 3, 114)
    expect(timing.samples).toEqual([7, 13])
    arrive(A, a, 2, 3, 5)
    tick(115)
    arrive(A, a, 8)
    tick(200)
    expect(tick(220)).toEqual(['0/1: 7+1'])
    nacks.onFilled(A, 7, 222)
    expect(timing.samples).toEqual([7, 13])
  })

  test('a tail probe alone reveals a lost tail', () => {
    arrive(A, a, 1, 2)
    a.last = 3
    nacks.onGap(A, a)
    expect(tick(100)).toEqual(['0/0: 3+1'])
    expect(tick(120)).toEqual(['0/1: 3+1'])
    arrive(A, a, 3)
    a.last = 4
    nacks.onGap(A, a)
    expect(tick(130)).toEqual(['0/0: 4+1'])
    nacks.onFilled(A, 4, 134)
    expect(timing.samples).toEqual([4])
  })

  test('a known gap does not cause another turn', () => {
    arrive(A, a, 2)
    tick(100)
    nacks.onGap(A, a)
    expect(nacks.deadlineMs).toBe(120)
  })

  test('a filled gap needs no timer although there is a later gap', () => {
    arrive(A, a, 2)
    tick(100)
    arrive(A, a, 1, 4)
    expect(tick(105)).toEqual(['0/0: 3+1'])
    expect(nacks.deadlineMs).toBe(125)
  })

  test('a packet that was not requested is not measured', () => {
    nacks.onFilled(A, 1, 100)
    arrive(A, a, 2)
    tick(100)
    nacks.onFilled(A, 9, 101)
    nacks.onFilled(B, 1, 101)
    expect(timing.samples).toEqual([])
  })

  test('gaps across the wrap of the numbers are requested', () => {
    a = new Window(-2)
    arrive(A, a, -1, 2)
    expect(tick(100)).toEqual(['0/0: -2+1 0+2'])
    arrive(A, a, -2, 4)
    expect(tick(105)).toEqual(['0/0: 0+2 3+1'])
    expect(tick(120)).toEqual(['0/1: 0+2', '0/0: 3+1'])
  })

  test('a gap is new even if the last loss was 2^31 packets ago', () => {
    arrive(A, a, 2)
    tick(100)
    arrive(A, a, 1)
    tick(120)
    a.next = serial(0x90000000)
    a.last = serial(0x8fffffff)
    arrive(A, a, serial(0x90000001))
    expect(tick(1e9)).toEqual([`0/0: ${serial(0x90000000)}+1`])
  })

  test('in the first two rounds, which go to the sender alone, the NACK of another member does not replace one', () => {
    arrive(A, a, 2)
    expect(nacks.onNack(A, 0, [1, 1], 100)).toBe(false)
    expect(tick(100)).toEqual(['0/0: 1+1'])
    expect(nacks.onNack(A, 0, [1, 1], 101)).toBe(false)
    expect(tick(120)).toEqual(['0/1: 1+1'])
  })

  test('a member that receives a NACK of the next round for its own gap suppresses its NACK and waits again', () => {
    arrive(A, a, 2)
    tick(100)
    tick(120)
    expect(nacks.onNack(A, 2, [1, 1], 150)).toBe(true)
    expect(tick(160)).toEqual([])
    expect(nacks.deadlineMs).toBe(230)
    expect(tick(230)).toEqual(['0/3: 1+1'])
    expect(timing.samples).toEqual([])
  })
})

describe('a NACK with the maximum number of ranges', () => {
  test('is followed by one for the rest when the first repairs have had time to arrive', () => {
    start(false, 3)
    arrive(A, a, 2, 4)
    arrive(B, b, 2, 4, 6)
    expect(tick(100)).toEqual(['0/0: 1+1 3+1', '1/0: 1+1'])
    expect(nacks.deadlineMs).toBe(120)
    expect(tick(119.9)).toEqual([])
    arrive(A, a, 1, 3)
    arrive(B, b, 1)
    expect(tick(120)).toEqual(['1/0: 3+1 5+1'])
    arrive(B, b, 3, 5)
    expect(tick(140)).toEqual([])
    expect(nacks.deadlineMs).toBe(Number.POSITIVE_INFINITY)
  })

  test('leaves out an origin, which the next NACK then names', () => {
    start(false, 1)
    arrive(A, a, 2)
    arrive(B, b, 2)
    expect(tick(100)).toEqual(['0/0: 1+1'])
    arrive(A, a, 1)
    expect(tick(120)).toEqual(['1/0: 1+1'])
  })
})

describe('in a large group', () => {
  beforeEach(() => start(true))

  test('a random wait precedes the NACK, which names all packets that are missing by then', () => {
    arrive(A, a, 2)
    expect(tick(100)).toEqual([])
    expect(nacks.deadlineMs).toBe(150)
    timing.waitTrips = 5
    arrive(A, a, 4)
    arrive(B, b, 3)
    expect(tick(120)).toEqual([])
    expect(nacks.deadlineMs).toBe(150)
    expect(tick(150)).toEqual(['0/0: 1+1 3+1', '1/0: 1+2'])
    expect(nacks.deadlineMs).toBe(170)
  })

  test('no NACK follows the wait if all gaps were filled', () => {
    arrive(A, a, 2)
    tick(100)
    arrive(A, a, 1)
    expect(tick(150)).toEqual([])
    expect(nacks.deadlineMs).toBe(Number.POSITIVE_INFINITY)
    arrive(A, a, 4)
    expect(tick(160)).toEqual([])
    expect(nacks.deadlineMs).toBe(210)
  })

  test('a repeated NACK waits for its timeout and then for a random time', () => {
    arrive(A, a, 2)
    tick(100)
    expect(tick(150)).toEqual(['0/0: 1+1'])
    expect(tick(170)).toEqual([])
    expect(nacks.deadlineMs).toBe(220)
    expect(tick(220)).toEqual(['0/1: 1+1'])
  })

  test('a member that receives a NACK for its own gap waits for the timeout of that repair, and then for a random time', () => {
    arrive(A, a, 2, 5)
    tick(100)
    expect(nacks.onNack(A, 0, [1, 1, 3, 2], 140)).toBe(true)
    expect(tick(150)).toEqual([])
    expect(nacks.deadlineMs).toBe(160)
    expect(tick(160)).toEqual([])
    expect(nacks.deadlineMs).toBe(210)
    expect(tick(210)).toEqual(['0/1: 1+1 3+2'])
  })

  test('a NACK of another member can replace the request for one stretch, whatever is missing before it', () => {
    arrive(A, a, 2)
    tick(100)
    tick(150)
    arrive(A, a, 4)
    tick(160)
    expect(nacks.onNack(A, 0, [3, 1], 161)).toBe(true)
    expect(tick(170)).toEqual([])
    expect(tick(220)).toEqual(['0/1: 1+1 3+1'])
  })

  test('a new gap that is found during a wait keeps its own round', () => {
    arrive(A, a, 2)
    tick(100)
    tick(150)
    tick(170)
    arrive(A, a, 4)
    tick(180)
    expect(tick(220)).toEqual(['0/1: 1+1', '0/0: 3+1'])
  })

  test('a request for fewer or other packets than are missing replaces no NACK', () => {
    arrive(A, a, 2, 5, 8)
    tick(100)
    expect(nacks.onNack(A, 0, [1, 1, 3, 1, 6, 2], 110)).toBe(false)
    expect(nacks.onNack(A, 0, [1, 1, 3, 2], 110)).toBe(false)
    expect(nacks.onNack(A, 0, [2, 10], 110)).toBe(false)
    expect(nacks.onNack(A, 0, [], 110)).toBe(false)
    expect(nacks.onNack(A, 0, [1], 110)).toBe(false)
    expect(nacks.onNack(B, 0, [1, 10], 110)).toBe(false)
    expect(tick(150)).toEqual(['0/0: 1+1 3+2 6+2'])
  })

  test('a request for more packets than are missing replaces a NACK', () => {
    arrive(A, a, 2, 5)
    tick(100)
    expect(nacks.onNack(A, 0, [0, 2, 3, 9, 50, 1], 110)).toBe(true)
  })

  test('a request that leaves out packets that have arrived replaces a NACK', () => {
    arrive(A, a, 2, 5)
    tick(100)
    arrive(A, a, 1, 4)
    expect(nacks.onNack(A, 0, [3, 1], 110)).toBe(true)
    expect(tick(130)).toEqual([])
  })

  test('if no packet is missing any more, a request replaces no NACK', () => {
    arrive(A, a, 2)
    tick(100)
    arrive(A, a, 1)
    expect(nacks.onNack(A, 0, [1, 1], 110)).toBe(false)
  })

  test('a request of a lower round reaches fewer members that could answer, and replaces no NACK', () => {
    arrive(A, a, 2)
    tick(100)
    tick(150)
    tick(170)
    expect(nacks.onNack(A, 0, [1, 1], 180)).toBe(false)
    expect(nacks.onNack(A, 1, [1, 1], 181)).toBe(true)
    expect(tick(220)).toEqual([])
    expect(nacks.deadlineMs).toBe(221)
  })

  test("after another member's request, the gap has the round of that request", () => {
    arrive(A, a, 2)
    tick(100)
    nacks.onNack(A, 3, [1, 1], 110)
    expect(tick(150)).toEqual([])
    expect(tick(270)).toEqual([])
    expect(tick(320)).toEqual(['0/4: 1+1'])
  })

  test("a request that was sent at the same time as the member's own replaces no NACK", () => {
    arrive(A, a, 2)
    tick(100)
    expect(tick(150)).toEqual(['0/0: 1+1'])
    expect(nacks.onNack(A, 0, [1, 1], 151)).toBe(false)
    expect(nacks.deadlineMs).toBe(170)
    nacks.onFilled(A, 1, 158)
    expect(timing.samples).toEqual([8])
  })

  test('after a suppressed NACK, a new gap has a random wait of its own', () => {
    arrive(A, a, 2)
    tick(100)
    nacks.onNack(A, 0, [1, 1], 148)
    arrive(A, a, 4)
    expect(tick(149)).toEqual([])
    expect(nacks.deadlineMs).toBe(168)
    expect(tick(168)).toEqual([])
    expect(nacks.deadlineMs).toBe(199)
    expect(tick(199)).toEqual(['0/1: 1+1', '0/0: 3+1'])
  })

  test('the time until a repair is not measured if another member requested it', () => {
    arrive(A, a, 2)
    tick(100)
    nacks.onNack(A, 0, [1, 1], 110)
    nacks.onFilled(A, 1, 120)
    arrive(A, a, 1, 4)
    tick(130)
    tick(180)
    expect(nacks.onNack(A, 1, [3, 1], 181)).toBe(true)
    nacks.onFilled(A, 3, 190)
    expect(timing.samples).toEqual([])
  })

  test('a repair after its timeout is measured if no member repeated the request, so that the estimate can rise', () => {
    arrive(A, a, 2)
    tick(100)
    tick(150)
    tick(170)
    nacks.onFilled(A, 1, 175)
    expect(timing.samples).toEqual([25])
  })
})

test.each([
  [[10, 1], 55],
  [[1, 10], 50],
  [[10, 10], 500],
])('with round trips of %j to two origins, the nearer one ends the wait for both', (tripsMs, atMs) => {
  start(true)
  timing.tripsMs = tripsMs
  arrive(A, a, 2)
  expect(tick(0)).toEqual([])
  arrive(B, b, 2)
  expect(tick(5)).toEqual([])
  expect(nacks.deadlineMs).toBe(atMs)
  expect(tick(atMs)).toHaveLength(2)
})
