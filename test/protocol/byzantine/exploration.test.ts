// Random schedules of one height. A faulty key runs as twins, and as primary it also picks the evidence that suits it.
import { SeededRandom } from 'tutti/sim'
import { expect, test } from 'vitest'
import type { ByzantineFrame } from '../../../src/protocol/byzantine/messages.js'
import { batchDigest } from '../../../src/protocol/byzantine/statements.js'
import { byTier } from '../../tier.js'
import { batchOf, Council, Seat } from './council.js'

const SCHEDULES = byTier(60, 1_000, 20_000)

class Schedule {
  readonly decided = new Set<string>()
  readonly faulty = new Set<number>()
  readonly honest: Seat[]
  readonly #council: Council
  readonly #random: SeededRandom
  readonly #twins: Seat[]

  constructor(council: Council, faults: number, seed: number) {
    const ranks = [...council.signings.keys()]
    this.#council = council
    this.#random = new SeededRandom(seed)
    while (this.faulty.size < faults) this.faulty.add(this.#random.pick(ranks))
    this.honest = ranks.filter(rank => !this.faulty.has(rank)).map(rank => new Seat(council, rank))
    this.#twins = [...this.faulty].flatMap(rank => ['left', 'right'].map(label => new Seat(council, rank, label)))
    for (let round = 0; round < 4; round++) this.#storm()
  }

  /** The faulty members fall silent, and the network loses nothing. Returns whether all others decide. */
  calm(): boolean {
    const { honest } = this
    for (let timeouts = 0; timeouts < 12; timeouts++) {
      for (let step = 0; step < 6; step++) {
        for (const seat of honest) {
          seat.sync()
          this.#give(
            seat,
            honest.flatMap(other => (other === seat ? [] : other.sent.slice(-3))),
          )
        }
      }
      if (honest.every(({ consensus }) => consensus.decision() !== null)) return true
      for (const seat of honest) this.#timeOut(seat)
    }
    return false
  }

  /** Each round draws anew who hears whom. */
  #storm(): void {
    const random = this.#random
    const seats = [...this.#twins, ...this.honest]
    const sides = seats.map((_, i) => (i < this.#twins.length ? i % 2 : random.below(2)))
    for (let step = 0; step < 5; step++) {
      const loss = random.pick([0, 0, 0.3])
      for (const [i, seat] of seats.entries()) {
        const heard = seats.filter(
          (other, j) => other.signing !== seat.signing && (sides[i] === sides[j] || step === 0),
        )
        const frames = heard.flatMap(({ sent }) => sent.slice(-3)).filter(frame => step > 0 || frame.change)
        seat.sync()
        seat.isDiskSlow = random.chance(0.1)
        this.#give(seat, [...this.#lies(seat), ...frames.filter(() => !random.chance(loss))])
        if (random.chance(0.03)) seat.restart()
      }
    }
    for (const seat of seats) if (random.chance(0.9)) this.#timeOut(seat)
  }

  #lies({ consensus: { round, primary } }: Seat): ByzantineFrame[] {
    const random = this.#random
    if (!this.faulty.has(primary) || random.chance(0.7)) return []
    const known = this.honest.flatMap(({ sent }) => sent.flatMap(({ change }) => change ?? []))
    const own = [...this.faulty].map(rank => this.#council.change(rank, round))
    const suitable = known
      .filter(change => change.round === round || random.chance(0.1))
      .sort((a, b) => a.locked - b.locked)
    const evidence = [...own, ...suitable].slice(0, this.honest[0].signing.roster.quorum)
    const { lock } = random.pick(evidence)
    const batch = lock?.batch ?? batchOf(primary)
    const commits = [...this.faulty].map(rank => ({ vote: this.#council.vote(rank, round, batch, true) }))
    return [{ proposal: this.#council.proposal(round, batch, evidence, lock) }, ...commits]
  }

  #give(seat: Seat, frames: ByzantineFrame[]): void {
    const decision = seat.take(...frames).consensus.decision()
    if (decision !== null && this.honest.includes(seat)) this.decided.add(batchDigest(decision.batch))
  }

  #timeOut({ consensus }: Seat): void {
    if (consensus.round === 0 || consensus.isRoundAttended) consensus.timeOut()
  }
}

test.each([
  [1, 4, SCHEDULES],
  [2, 7, SCHEDULES / 10],
])(
  'with %i of %i members faulty, the others decide one batch and blame no honest member',
  { tags: 'slow' },
  (faults, size, schedules) => {
    const council = new Council(size)
    for (let seed = 1; seed <= schedules; seed++) {
      const schedule = new Schedule(council, faults, seed)
      const hasEnded = schedule.calm()
      const blamed = schedule.honest.flatMap(seat => [
        ...seat.rejected,
        ...seat.accusations.map(({ member }) => member),
      ])
      const isJust = blamed.every(rank => schedule.faulty.has(rank))
      expect([hasEnded, schedule.decided.size, isJust], `seed ${seed}`).toEqual([true, 1, true])
    }
  },
)

test('two faulty members of four make the others decide differently', () => {
  const council = new Council()
  expect([...Array(200).keys()].some(seed => new Schedule(council, 2, seed).decided.size > 1)).toBe(true)
})
