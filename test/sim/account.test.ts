import { checkTrace, parseTrace, Simulation, type TraceLine } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { lastFaultsOf } from '../../campaigns/last-faults.js'
import { WORKLOAD_OF } from '../../campaigns/workloads/index.js'
import { messageWorkload } from '../../campaigns/workloads/messages/campaign.js'
import { WORKLOADS } from '../../src/cli/sim.js'
import { FaultLog } from '../../src/sim/account/fault-log.js'
import { PacketLog } from '../../src/sim/account/packet-log.js'
import { PacketNamer } from '../../src/sim/account/packet-namer.js'
import { casesInCi } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS)

describe('the log of faults', () => {
  test('ends a fault once: by its function, with its subject, or after its time', () => {
    const clock = { nowMs: 0 }
    const log = new FaultLog(clock)
    const end = log.begin('network', 'cut')
    log.begin('network', 'loss')
    log.begin('process a', 'short pause', 5)
    log.begin('process a', 'long pause', 50)
    log.begin('process b', 'unfinished pause', 50)
    clock.nowMs = 10
    end()
    log.strike('move')
    clock.nowMs = 20
    log.end('network')
    log.end('process a')
    clock.nowMs = 30
    end()
    expect(log.spans).toEqual([
      { fault: 'cut', atMs: 0, untilMs: 10 },
      { fault: 'loss', atMs: 0, untilMs: 20 },
      { fault: 'short pause', atMs: 0, untilMs: 5 },
      { fault: 'long pause', atMs: 0, untilMs: 20 },
      { fault: 'unfinished pause', atMs: 0 },
      { fault: 'move', atMs: 10, untilMs: 10 },
    ])
  })

  test('has each fault of the network until it heals', async () => {
    const sim = new Simulation()
    sim.impair({ loss: 0.25, delayMs: [1, 2] }, { to: ['a', 'b'] })
    sim.cut('a', 'b', { multicastOnly: true })
    sim.partition(['a'])
    sim.reject(['a'], ['b', 'c'])
    sim.shape({ bytesPerMs: 125 }, 'c')
    sim.compete('c')
    await sim.run(3)
    sim.heal()
    expect(sim.faults.spans).toEqual(
      [
        'impairment (loss 0.25, delayMs [1 2]) from all to a b',
        'multicast cut from a to b',
        'partition a | the others',
        'rejecting firewall a | b c',
        'link (bytesPerMs 125) of c',
        'TCP flow to c',
      ].map(fault => ({ fault, atMs: 0, untilMs: 3 })),
    )
  })
})

describe('the last faults', () => {
  const spans = Array.from({ length: 30 }, (_, i) => ({ fault: `fault ${i}`, atMs: 10 * i }))
  const violation = { checker: 'progress', process: 'a', what: 'is stuck' }

  test('are the ten before the earliest violation', () => {
    const violations = [violation, { ...violation, atMs: 250 }, { ...violation, atMs: 145 }]
    expect(lastFaultsOf(violations, [], spans)).toEqual({ beforeMs: 145, faults: spans.slice(5, 15) })
  })

  test('are those of the run if no violation has a time', () => {
    expect(lastFaultsOf([violation], [], spans)).toEqual({ faults: spans.slice(20) })
  })

  test('precede the line of the trace that breaks a safety guarantee', async () => {
    const sim = new Simulation()
    const group = await sim.join('orders', { name: 'a' })
    group.on('message', () => {})
    for (const text of ['first', 'second']) {
      await sim.until(group.send(text))
      await sim.run(100)
    }
    const place = sim.trace.findIndex(line => 'event' in line && line.event === 'message')
    const copy = { ...sim.trace[place], t: sim.trace[place].t! + 1 } as TraceLine
    const trace = sim.trace.toSpliced(place + 1, 0, copy)
    expect(lastFaultsOf(checkTrace(trace), trace, []).beforeMs).toBeCloseTo(copy.t!, 2)
    await sim.close()
  })
})

describe('the line of a packet', () => {
  const FATES: [string, (sim: Simulation) => unknown, RegExp][] = [
    ['no fault', () => {}, /^b: arrives at [\d.]+$/],
    ['loss', sim => sim.impair({ loss: 1 }), /^b: lost$/],
    ['duplication', sim => sim.impair({ duplicate: 1 }), /^b: arrives at [\d.]+ and arrives at [\d.]+$/],
    ['corruption', sim => sim.impair({ corrupt: 1 }), /^b: corrupted$/],
    ['a small MTU', sim => sim.impair({ bytesMax: 10 }), /^b: too large for the path$/],
    ['a cut', sim => sim.cut('a', 'b'), /^b: lost at a cut$/],
    ['a slow link', sim => sim.shape({ bytesPerMs: 10_000 }), /^b: arrives at [\d.]+$/],
    ['a tiny port', sim => sim.shape({ queueBytes: 1, bytesPerMs: 100 }, 'b'), /^b: dropped by the switch$/],
    ['a tiny send queue', sim => sim.shape({ sendQueueBytes: 1 }), /^b: dropped by the send queue$/],
    ['a crash on its way', sim => sim.at(sim.nowMs + 0.04, () => sim.crash('b')), /^b: finds no process$/],
  ]

  test.each(FATES)('has its content, and its fate under %s', async (_, strike, fate) => {
    const sim = new Simulation()
    const log = new PacketLog(sim, [0, Infinity])
    sim.logPackets(log)
    const a = await sim.join('orders', { name: 'a' })
    await sim.join('orders', { name: 'b' })
    await sim.run(300)
    strike(sim)
    // An empty queue takes any packet, so others go first.
    a.offer(new Uint8Array(3_000))
    a.offer('hello\n')
    await sim.run(15)
    expect(log.remarks.find(({ fields }) => fields.packet.includes('hello'))).toMatchObject({
      process: 'a#1',
      fields: {
        packet: expect.stringMatching(/^fifo data in view \d: rank 0, seq -1\d, .*, messages \[hello\.\]$/),
        fate: expect.stringMatching(fate),
      },
    })
    await sim.close()
  })
})

test('a malformed packet gets a line too', () => {
  const packet = new Uint8Array(40)
  for (const protocol of ['group', 'byzantine'] as const)
    for (let kind = 0; kind < 256; kind++)
      expect(new PacketNamer().namesOf(protocol, packet.fill(kind))).toContainEqual(expect.any(String))
})

describe('the lines of a run', () => {
  const faultsIn = (lines: string[], moment: 'begins' | 'ends') =>
    lines.flatMap(line => new RegExp(`(?:FAULT ${moment}: |"${moment}":")([^"]*)`).exec(line)?.[1] ?? [])

  test('are in the order of time, and the trace is what remains without faults and packets', async () => {
    const options = {
      members: 3,
      seconds: 10,
      messages: 5,
      faults: ['crash', 'crash', 'crash'] as const,
      packets: [0, 4_000] as const,
    }
    const run = await messageWorkload(options).run(1)
    const times = run.lines().map(line => JSON.parse(line).t)
    expect(times).toEqual(times.toSorted((a, b) => a - b))
    expect(faultsIn(run.lines(), 'ends')[0]).toMatch(/^crash of [abc]#1 /)
    expect(parseTrace(run.lines().join('\n'))).toEqual(run.trace)
  })

  test.each(casesInCi(WORKLOADS, [0, 1, 2, 3]))(
    'of %s have faults, and packets that change nothing',
    { tags: 'slow' },
    async name => {
      const size = { messages: { members: 3, seconds: 15, messages: 20 }, steady: { members: 3 } }[name as string]
      const options = { ...size, congested: false, sealed: WORKLOADS.indexOf(name) % 2 === 0 }
      const plain = await WORKLOAD_OF[name](options).run(1)
      const detailed = await WORKLOAD_OF[name]({ ...options, packets: [0, 3_000] }).run(1)
      expect(detailed.hash).toBe(plain.hash)

      const [begun, ended] = [faultsIn(plain.lines(), 'begins'), faultsIn(plain.lines(), 'ends')]
      expect(ended.length).toBeGreaterThan(0)
      expect(begun).toEqual(expect.arrayContaining(ended))

      const isPacket = (line: string) => /"event":"packet"| packet .* -> /.test(line)
      expect(detailed.lines().filter(line => !isPacket(line))).toEqual(plain.lines())
      const packets = detailed.lines().filter(isPacket)
      expect(packets.length).toBeGreaterThan(20)
      expect(packets.filter(line => /\n|undefined|\[object/.test(line))).toEqual([])
    },
  )

  test.each([[[5, 4]], [[-1, 4]], [[1]], ['1..4'], [[0, Number.NaN]]])('refuse the period %j', packets => {
    expect(() => messageWorkload({ packets } as never)).toThrow('packets must be [fromMs, toMs]')
  })
})
