// @module-tag slow

import { type Group, type JoinOptions, openGroup } from 'tutti'
import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { Simulation } from '../setup/any-hosts.js'
import { casesInCi, SOAK } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from './release.js'

allowWarnings(...FAULT_WARNINGS)

const NAMES = ['a', 'b', 'c', 'd']
const NETWORK = { loss: 0.03, duplicate: 0.01, reorder: 0.02 }
/** Each member sends about 1.5 MB, which fills its window many times. */
const MESSAGES = 400
const BURST = 50
const SIZES = [20, 20, 300, 1_000, 1_000, 3_000, 20_000]
const LIMITS = { windowBytesMax: 131_072 }
const SEEDS = Array.from({ length: SOAK ? 20 : 1 }, (_, i) => i + 1)

/** The members that run the release. The first member coordinates, orders and, in a Byzantine group, is the primary. */
const MIXES = ['a', 'bcd', 'ac']

const MODES: Record<string, (name: string) => JoinOptions> = {
  FIFO: () => ({ order: 'fifo' }),
  causal: () => ({ order: 'causal' }),
  'total and safe': () => ({ order: 'total', safe: true }),
  'total, sealed': () => ({ order: 'total', secret: 'a secret that is long enough for a group' }),
  'total, with a follower': () => ({ order: 'total', votersMax: 3 }),
  Byzantine: key => ({ byzantine: { key, members: Object.fromEntries(NAMES.map(name => [name, name])) } }),
}

/** @param seen  by rank: how many messages the sender had received when it sent this one */
const textOf = (from: string, number: number, seen: readonly number[]) =>
  JSON.stringify([number, seen, from.repeat(SIZES[number % SIZES.length])])

/** Sends as fast as it may, and records what it receives. `Simulation.check` cannot judge members of another release. */
class Member {
  readonly group: Group
  readonly received: string[] = []
  /** Messages that are damaged or out of their sender's order, and events that a healthy group does not have. */
  readonly faults: string[] = []
  /** Messages that came before one that their sender had received. */
  readonly overtakers: string[] = []
  /** By rank of the sender. */
  readonly counts = NAMES.map(() => 0)

  constructor(group: Group) {
    this.group = group
    group.on('message', message => this.#receive(message.from.name, message.text()))
    for (const event of ['error', 'excluded', 'lost', 'faulty'] as const) group.on(event, () => this.faults.push(event))
  }

  async sendAll(): Promise<void> {
    const send = (number: number) => this.group.send(textOf(this.group.self.name, number, this.counts))
    for (let first = 0; first < MESSAGES; first += BURST)
      await Promise.all(Array.from({ length: BURST }, (_, i) => send(first + i)))
  }

  #receive(from: string, text: string): void {
    const [number, seen]: [number, number[]] = JSON.parse(text)
    const id = `${from} ${number}`
    this.received.push(id)
    if (seen.some((count, rank) => count > this.counts[rank])) this.overtakers.push(id)
    if (text !== textOf(from, this.counts[NAMES.indexOf(from)]++, seen)) this.faults.push(id)
  }
}

describe.runIf(hasRelease())(`members of ${PREVIOUS_RELEASE} beside current ones (git history)`, () => {
  describe.each(Object.keys(MODES))('deliver everything in order under load and loss: %s', mode => {
    const mixes = casesInCi(MIXES, [Object.keys(MODES).indexOf(mode) % 2])
    test.each(SEEDS.flatMap(seed => mixes.map(old => [old, seed] as const)))('old: %s, seed %i', async (old, seed) => {
      const release = await loadRelease(buildRelease())
      const sim = new Simulation({ seed })
      const joining: Promise<Member>[] = []
      for (const name of NAMES) {
        const options = { ...MODES[mode](name), name, limits: LIMITS, waiting() {} }
        const open = old.includes(name) ? release.openGroup : openGroup
        joining.push(sim.start('mixed', options, open).then(group => new Member(group)))
        await sim.run(1_000)
      }
      const members = await sim.until(Promise.all(joining))
      for (const { group } of members) expect(group.view.members.map(({ name }) => name)).toEqual(NAMES)
      const { id } = members[0].group.view

      sim.impair(NETWORK)
      await sim.until(Promise.all(members.map(member => member.sendAll())))
      await sim.runUntil(() => members.every(({ received }) => received.length >= NAMES.length * MESSAGES))
      await sim.run(1_000)

      const { order = 'total' } = MODES[mode]('a')
      for (const { group, received, faults, overtakers, counts } of members) {
        const { name } = group.self
        expect(faults, name).toEqual([])
        expect(counts, name).toEqual(NAMES.map(() => MESSAGES))
        if (order !== 'fifo') expect(overtakers, name).toEqual([])
        if (order === 'total') expect(received, name).toEqual(members[0].received)
        expect(group.view.id, name).toBe(id)
        expect(group.stats().nacksSent, name).toBeGreaterThan(0)
      }
    })
  })
})
