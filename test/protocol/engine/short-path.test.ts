import type { Group, SendOptions } from 'tutti'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { callsWorkload } from '../../../campaigns/workloads/calls/run.js'
import { messageWorkload } from '../../../campaigns/workloads/messages/campaign.js'
import { stateWorkload } from '../../../campaigns/workloads/state/run.js'
import { topicsWorkload } from '../../../campaigns/workloads/topics/run.js'
import { Engine } from '../../../src/protocol/engine/engine.js'
import { FailureDetector } from '../../../src/protocol/membership/failure/failure-detector.js'
import { ViewStreams } from '../../../src/protocol/view/view-streams.js'
import { Simulation } from '../../setup/any-hosts.js'
import { otherSimulationsEnd } from '../../setup/other-simulations.js'
import { SOAK } from '../../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

const { endShortTurn } = Engine.prototype
const { endExpectedTurn, endTurn } = ViewStreams.prototype
afterEach(() => {
  Object.assign(Engine.prototype, { endShortTurn })
  Object.assign(ViewStreams.prototype, { endExpectedTurn, endTurn })
  vi.restoreAllMocks()
})

/** Runs twice, with and without the short path. A hash covers every datagram and event, with its time. */
async function compare(run: () => Promise<string>): Promise<{ short: number; expected: number }> {
  const turns = { short: 0, expected: 0 }
  Engine.prototype.endShortTurn = function (nowMs) {
    const isShort = endShortTurn.call(this, nowMs)
    turns.short += Number(isShort)
    return isShort
  }
  ViewStreams.prototype.endExpectedTurn = function (nowMs) {
    const isExpected = endExpectedTurn.call(this, nowMs)
    turns.expected += Number(isExpected)
    return isExpected
  }
  const hash = await run()
  Engine.prototype.endShortTurn = () => false
  expect(hash).toBe(await run())
  return turns
}

async function groupsOf(sim: Simulation, names: string, options = {}): Promise<Group[]> {
  const groups: Group[] = []
  for (const name of names) groups.push(await sim.join('feed', { name, ...options }))
  for (const group of groups) group.on('message', () => {}).on('told', () => {})
  await sim.run(500)
  return groups
}

test('a served group takes the short path, although it has no leader', async () => {
  const { short } = await compare(async () => {
    const sim = new Simulation({ seed: 1 })
    await groupsOf(sim, 'a', { witness: true, servers: 1, log: { dir: 'log' }, confirm: 'majority' })
    const [x] = await groupsOf(sim, 'xy', { voter: false })
    for (let i = 0; i < 20; i++) await sim.until(x.send('tick'))
    return sim.hash
  })
  expect(short).toBeGreaterThan(20)
})

const seeds = (count: number) => Array.from({ length: count }, (_, i) => i + 1)

describe('the short path gives the history of the long one', { tags: 'slow' }, () => {
  const optionsOf = (i: number): SendOptions | undefined =>
    i % 11 === 0 ? { order: 'total' } : i % 13 === 0 ? { safe: true } : i % 17 === 0 ? { order: 'causal' } : undefined

  test.each(seeds(SOAK ? 400 : 12))('in feeds of every order, with loss, tells and a crash: seed %i', async seed => {
    const { short, expected } = await compare(async () => {
      const sim = new Simulation({ seed })
      const groups = await groupsOf(sim, 'abcd')
      if (seed % 2 === 1) sim.impair({ loss: 0.05 })
      for (let i = 0; i < 300; i++) {
        const group = groups[(i % 7) % 3]
        if (i % 50 === 25) void group.tell('b', 'alone')
        else group.offer(`message ${i}`, optionsOf(i))
        if (i === 150) sim.crash('d')
        await sim.run(1 + (i % 9))
      }
      await sim.run(500)
      return sim.hash
    })
    expect(expected).toBeGreaterThan(300)
    expect(short).toBeGreaterThan(expected)
  })

  test.each([100, 1_000])('in a feed of %i bytes a message that outlasts its window', async bytes => {
    const { expected } = await compare(async () => {
      const sim = new Simulation({ seed: 1, receiveBufferBytes: 16_384 })
      const [a] = await groupsOf(sim, 'abc', { limits: { windowBytesMax: 16_384 } })
      for (let i = 0; i < 400; i++) {
        expect(a.offer(new Uint8Array(bytes))).toBe(true)
        await sim.run(0.5)
      }
      return sim.hash
    })
    expect(expected).toBeGreaterThan(400)
  })
})

// Hashes can differ under faults although no work is skipped: congestion control and the lease are sampled in long
// turns, and an idle wake-up shifts the random numbers of a simulated process.
describe('a long turn finds nothing to do after a short one', { tags: 'slow' }, () => {
  const quick = { state: stateWorkload, calls: callsWorkload, topics: topicsWorkload }
  const messages = (options: object) => messageWorkload({ ...options, ...(!SOAK && { seconds: 15, messages: 40 }) })
  const workloads = { ...quick, messages }
  const outputOf = ({ outbox }: Engine) =>
    [outbox.datagrams, outbox.probes, outbox.deliveries, outbox.events].map(({ length }) => length).join()

  /** Ends each turn with `endShort`, and returns what a long turn has added to it. */
  async function skippedBy(endShort: typeof endShortTurn, run: () => Promise<unknown>): Promise<string[]> {
    const skipped: string[] = []
    let checked = 0
    // On either path, the end of the streams' turn can open the sequencer's window, which its next turn then uses.
    ViewStreams.prototype.endTurn = function (nowMs) {
      endTurn.call(this, nowMs)
      endTurn.call(this, nowMs)
    }
    Engine.prototype.endShortTurn = function (nowMs) {
      const isShort = endShort.call(this, nowMs)
      // After deliveries, the driver runs another turn.
      if (!isShort || this.outbox.deliveries.length > 0) return isShort
      const output = outputOf(this)
      this.endTurn(nowMs)
      checked++
      if (outputOf(this) !== output) skipped.push(`${this.self.name} at ${nowMs}: ${output}, then ${outputOf(this)}`)
      return true
    }
    await run()
    expect(checked).toBeGreaterThan(0)
    return skipped
  }

  test.each(Object.keys(workloads).flatMap(name => seeds(SOAK ? 100 : 2).map(seed => [name, seed] as const)))(
    'under the faults of the workload %s: seed %i',
    async (name, seed) => {
      expect(await skippedBy(endShortTurn, () => workloads[name]({ congested: false }).run(seed))).toEqual([])
    },
  )

  test.each([
    ['the streams', () => vi.spyOn(ViewStreams.prototype, 'endExpectedTurn').mockReturnValue(true)],
    ['the failure detector', () => vi.spyOn(FailureDetector.prototype, 'isDue').mockReturnValue(false)],
  ])('unless the short one leaves out %s', async (_, leaveOut) => {
    const sendAndIdle = async () => {
      const sim = new Simulation({ seed: 1 })
      const [a] = await groupsOf(sim, 'abc', { limits: { windowBytesMax: 16_384 } })
      await sim.until(Promise.all(Array.from({ length: 100 }, () => a.send(new Uint8Array(1_000)))))
      await sim.run(500)
    }
    function endBrokenTurn(this: Engine, nowMs: number): boolean {
      const mock = leaveOut()
      const isShort = endShortTurn.call(this, nowMs)
      mock.mockRestore()
      return isShort
    }
    expect(await skippedBy(endShortTurn, sendAndIdle)).toEqual([])
    expect(await skippedBy(endBrokenTurn, sendAndIdle)).not.toEqual([])
  })
})

test('a steady feed takes the short path at its sender and its receivers, and needs no tail probes', {
  tags: 'slow',
}, async () => {
  const sim = new Simulation({ seed: 1 })
  await groupsOf(sim, 'bc')
  // Without a listener, its views stay unread.
  const a = await sim.join('feed', { name: 'a', receive: false })
  const send = async (messages: number) => {
    for (let i = 0; i < messages; i++) {
      a.offer('tick')
      await sim.run(16)
    }
  }
  await send(100)
  await otherSimulationsEnd()
  const long = vi.spyOn(Engine.prototype, 'endTurn')
  const before = a.stats().packetsOut
  await send(100)
  // Only beacons take the long path: at most five in this time, each with two turns at each member.
  expect(long.mock.calls.length).toBeLessThanOrEqual(30)
  expect(a.stats().packetsOut - before).toBeLessThan(140)
})
