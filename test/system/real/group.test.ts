// @module-tag slow

import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import { checkTrace } from '../../../src/sim/checkers/index.js'
import { killAll, type Line, ownGroup, PipeProcess, traceOf } from '../../cli/pipe-process.js'
import { SOAK } from '../../tier.js'

const isRoot = process.getuid?.() === 0
const MEMBERS = 4
const SECONDS = SOAK ? 10 : 2
const LOSS_PERCENTS = SOAK ? [0, 10] : [10]
const OVERLOAD_SECONDS = SOAK ? 60 : 5
/** Slow enough that the processes overload it on a busy machine too. */
const SLOW_LINK = { bitsPerSecond: 20e6, queueBytes: 128 << 10 }
const PADDING = 'x'.repeat(1000)

/** Four processes that all send. The checkers examine the trace of their commands and events. */
describe('four processes', { timeout: 120_000 }, () => {
  afterEach(killAll)

  it.each(LOSS_PERCENTS)('on loopback, %i percent loss', async lossPercent => {
    const faults = ['--faults', `loss=${lossPercent / 100}`, '--seed', '1']
    const members = start(i => [...(lossPercent > 0 ? faults : []), '--seed', String(i)])
    await allDeliverAll(members)
    const repairs = await repairsOf(members)
    if (lossPercent > 0) expect(repairs).toBeGreaterThan(0)
    await allLeave(members)
  })

  describe.skipIf(!isRoot)('between network namespaces (root only)', () => {
    it.each(LOSS_PERCENTS)('%i percent loss', async lossPercent => {
      const hosts = Lan.lossy(MEMBERS, lossPercent)
      onTestFinished(() => hosts.remove())
      const members = start(() => ['--no-secret'], hosts)
      await allDeliverAll(members)
      if (lossPercent > 0) {
        const { packets, bytes } = hosts.dropped
        expect(packets).toBeGreaterThan(0)
        // The switch drops single packets and not trains, as a real network does.
        expect(bytes / packets).toBeLessThan(1500)
        expect(await repairsOf(members)).toBeGreaterThan(0)
      }
      await allLeave(members)
    })

    it('more traffic than the ports of the switch carry', async () => {
      const hosts = Lan.of(MEMBERS)
      onTestFinished(() => hosts.remove())
      for (const host of hosts.hosts) hosts.shape(host, SLOW_LINK)
      const members = start(() => ['--no-secret'], hosts)
      await allDeliverAll(members, member => member.sendFor(OVERLOAD_SECONDS, PADDING))
      for (const member of members) {
        const sinceFull = member.events.slice(member.events.findIndex(({ members }) => members?.length === MEMBERS) + 1)
        const isTrouble = ({ event, name, members }: Line) =>
          event === 'excluded' ||
          (event === 'view' && members.length < MEMBERS) ||
          (event === 'leader' && name === undefined)
        expect(sinceFull.filter(isTrouble), member.name).toEqual([])
      }
      await allLeave(members)
    })
  })
})

function start(optionsOf: (i: number) => readonly string[], hosts?: Lan): PipeProcess[] {
  const [group, , , ...port] = ownGroup()
  const at = hosts === undefined ? '127.0.0.1' : 'eth0'
  return Array.from({ length: MEMBERS }, (_, i) => {
    const options = [group, '--interface', at, ...port, '--expect', String(MEMBERS), ...optionsOf(i)]
    return new PipeProcess(`member-${i}`, options, hosts?.launcher(i))
  })
}

/** All members send. Then each one must have delivered every message once and in order. */
async function allDeliverAll(
  members: readonly PipeProcess[],
  send = (member: PipeProcess) => member.sendFor(SECONDS, PADDING),
): Promise<void> {
  await Promise.all(members.map(member => member.first('view')))
  const sent = await Promise.all(members.map(send))
  const all = sent.reduce((sum, count) => sum + count)
  await Promise.all(members.map(member => member.until(() => member.of('message').length >= all)))
  for (const receiver of members) {
    const next = new Map<string, number>()
    for (const { from, data } of receiver.of('message')) {
      const n = next.get(from) ?? 0
      if (data !== `${from} ${n} ${PADDING}`)
        expect.fail(`${receiver.name} expected ${from} ${n}, got ${data.slice(0, 20)}`)
      next.set(from, n + 1)
    }
    expect(members.map(({ name }) => next.get(name))).toEqual(sent)
  }
  expect(checkTrace(traceOf(members))).toEqual([])
}

async function repairsOf(members: readonly PipeProcess[]): Promise<number> {
  const stats = await Promise.all(members.map(member => member.stats()))
  return stats.reduce((sum, each) => sum + each.repairsSent, 0)
}

async function allLeave(members: readonly PipeProcess[]): Promise<void> {
  const codes = await Promise.all(members.map(member => member.leave()))
  expect(codes).toEqual(members.map(() => 0))
}
