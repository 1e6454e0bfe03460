// The calls that take options reject unknown ones.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Group, openGroup, openObserver, type Ports } from 'tutti'
import * as bench from 'tutti/bench'
import { TopicBus } from 'tutti/bus'
import { exportTo } from 'tutti/export'
import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { openFileLog } from 'tutti/log'
import { ReplicatedMap } from 'tutti/map'
import { MQEmitterTutti } from 'tutti/mqemitter'
import { observePage } from 'tutti/observe'
import { TuttiStore } from 'tutti/rate-limit'
import { runCoordinator, runOnce } from 'tutti/run-once'
import * as simulator from 'tutti/sim'
import { createAdapter } from 'tutti/socket.io'
import { transactions } from 'tutti/transactions'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { simulateLinks } from '../../bench/links/simulated.js'
import { WORKLOAD_OF } from '../../campaigns/workloads/index.js'
import { scheduleOf } from '../../campaigns/workloads/messages/schedule.js'
import { ownGroup } from '../cli/pipe-process.js'
import { allowWarnings, guardedLogger } from '../warnings/warnings.js'

let sim: simulator.Simulation
let group: Group
let names = 0
const fresh = () => `name-${++names}`

beforeEach(async () => {
  sim = new simulator.Simulation()
  group = await sim.join('orders', { name: 'a' })
})

const COUNTER = { initial: () => 0, apply: (count: number, by: number) => count + by }
const stream = () => ({ name: fresh(), last: async () => 0n, append: async () => {} })
const disk = (options = {}) => {
  const timer = (ms: number, fire: () => void) => {
    sim.at(sim.nowMs + ms, fire)
    return () => {}
  }
  return new simulator.SimDisk({ timer, random: new simulator.SeededRandom(1), ...options })
}
const unlessOfOption = (error: Error): void => {
  if (error.message.includes('unknown option')) throw error
}
const NO_RUN = { bytes: 100, members: 4, seconds: 1, warmUpSeconds: 1, repetitions: 0, trains: true, onRun() {} }
/** Without a repetition, a benchmark starts no process, and may fail for lack of figures. */
const withoutRun = (run: (options: never) => Promise<unknown>, keys: string) => (options: object) => {
  const own = Object.entries(NO_RUN).filter(([key]) => keys.includes(key))
  return run({ ...Object.fromEntries(own), ...options } as never).catch(unlessOfOption)
}
const LENGTH = 'seconds warmUpSeconds repetitions onRun'

const onMap = (call: (map: ReplicatedMap<number>, options: object) => Promise<unknown>) => (options: object) =>
  sim.until(ReplicatedMap.open<number>(group, fresh()).then(map => call(map, options)))

const CALLS: Record<string, (options: object) => unknown> = {
  lock: options => sim.until(lock(group, 'report', () => {}, options)),
  leader: options => sim.until(leader(group, 'report', () => {}, { ...options, signal: AbortSignal.abort() })),
  runOnce: options => sim.until(runOnce(group, 'job', options)),
  runCoordinator: options => runCoordinator(group, options),
  'group.replicate': options => sim.until(group.replicate(fresh(), { ...COUNTER, ...options })),
  'replica.send': options => sim.until(group.replicate(fresh(), COUNTER).then(replica => replica.send(1, options))),
  'ReplicatedMap.open': options => sim.until(ReplicatedMap.open(group, fresh(), options)),
  'map.set': onMap((map, options) => map.set('key', 1, options)),
  'map.add': onMap((map, options) => map.add('key', 1, options)),
  'map.update': onMap((map, options) => map.update('key', () => 1, options)),
  'map.delete': onMap((map, options) => map.delete('key', options)),
  'map.clear': onMap((map, options) => map.clear(options)),
  'bus.publish': options => sim.until(new TopicBus(group, fresh()).publish('news', 1, options)),
  'group.states': options => sim.until(group.states(options)),
  'group.acceptLoss': options => sim.until(group.acceptLoss('none', options).catch(unlessOfOption)),
  'group.dropState': options => sim.until(group.dropState('none', options).catch(unlessOfOption)),
  createAdapter: options => createAdapter(group, options),
  MQEmitterTutti: options => new MQEmitterTutti(group, options),
  exportTo: async options => {
    const exported = exportTo(group, stream() as never, options)
    await sim.until(exported.ready)
    exported.close()
  },
  'export.flush': async options => {
    const exported = exportTo(group, stream() as never)
    await sim.until(exported.flush(options))
    exported.close()
  },
  observePage: options => observePage(group, options),
  transactions: options => sim.until(transactions(group, fresh(), null, options)),
  waitFor: options => sim.until(transactions(group, fresh()).then(bank => bank.waitFor([], options))),
  openFileLog: async options => {
    const dir = mkdtempSync(join(tmpdir(), 'tutti-options-'))
    onTestFinished(() => rmSync(dir, { recursive: true }))
    await (await openFileLog({ dir, group: 'orders', ...options })).close()
  },
  'sim.impair': options => sim.impair({ loss: 0.1 }, options),
  'sim.cut': options => sim.cut('a', 'b', options),
  'sim.crash': options => sim.join(fresh(), { name: 'b' }).then(() => sim.crash('b', options)),
  SimDisk: disk,
  'disk.open': options => sim.until(disk().open({ group: 'orders', salt: 1, sync: 'never', ...options })),
  'the workload messages': options => [WORKLOAD_OF.messages(options), scheduleOf(1, options)],
  'the workload state': WORKLOAD_OF.state,
  'the workload recovery': WORKLOAD_OF.recovery,
  'the workload outages': WORKLOAD_OF.outages,
  'the workload calls': WORKLOAD_OF.calls,
  'the workload transactions': WORKLOAD_OF.transactions,
  'the workload backpressure': WORKLOAD_OF.backpressure,
  'the workload byzantine': WORKLOAD_OF.byzantine,
  'the workload steady': WORKLOAD_OF.steady,
  'the workload shards': WORKLOAD_OF.shards,
  'the workload entries': WORKLOAD_OF.entries,
  'the workload streams': WORKLOAD_OF.streams,
  'the workload topics': WORKLOAD_OF.topics,
  'the workload feed': WORKLOAD_OF.feed,
  'the workload requests': WORKLOAD_OF.requests,
  runW0: withoutRun(bench.runW0, `bytes ${LENGTH}`),
  runW1: withoutRun(bench.runW1, `bytes trains ${LENGTH}`),
  runOneToOne: withoutRun(bench.runOneToOne, `bytes trains ${LENGTH}`),
  runW2: withoutRun(bench.runW2, `bytes trains ${LENGTH}`),
  runW3: withoutRun(bench.runW3, LENGTH),
  runW4: withoutRun(bench.runW4, 'repetitions'),
  runW6: withoutRun(bench.runW6, `bytes ${LENGTH}`),
  runW8: withoutRun(bench.runW8, `members ${LENGTH}`),
  runW9: withoutRun(bench.runW9, `bytes ${LENGTH}`),
  runScale: options => bench.runScale({ sizes: [], votersMax: 7, ...options }),
}

const refusal = (text: string) => ({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(text) })

test.each(Object.keys(CALLS))('%s rejects an unknown option, unless it is undefined', async call => {
  const attempt = async (options: object) => CALLS[call](options)
  await attempt({ colour: undefined })
  await expect(attempt({ colour: 'red' })).rejects.toMatchObject(refusal(`${call}: unknown option colour; `))
})

test.each([
  ['group.replicate', (options: never) => group.replicate('count', { ...COUNTER, ...(options as object) })],
  ['bus.publish', (options: never) => new TopicBus(group).publish('news', 1, options)],
  ['runW1', bench.runW1],
  ['runW5', bench.runW5],
  ['runW7', bench.runW7],
  ['simulateLinks', (options: never) => simulateLinks(null as never, options)],
] as const)('%s returns a rejected promise, and does not throw', async (call, run) => {
  await expect(run({ colour: 'red' } as never)).rejects.toMatchObject(refusal(`${call}: unknown option colour; `))
})

test('a call without options refuses them', () => {
  expect(() => new TuttiStore(group, { prefix: 'api' } as never)).toThrow('TuttiStore has no options')
  const bus = new TopicBus(group)
  const subscribe = (options: object) => () => Reflect.apply(bus.subscribe, bus, ['news', () => {}, options])
  expect(subscribe({ signal: AbortSignal.abort() })).toThrow('unknown option signal; it has no options')
  expect(subscribe({})).not.toThrow()
})

test('join rejects an unknown option at any depth, unless it is undefined', async () => {
  const slowMember = { afterMs: 1_000, then: 'exclude', colour: 'red' }
  await expect(sim.join('x', { name: 'b', slowMember } as never)).rejects.toThrow('unknown option slowMember.colour')
  await sim.join('x', { name: 'b', colour: undefined, windowBytesMax: undefined } as never)
})

test('a helper on Object.prototype is no option', async () => {
  Object.assign(Object.prototype, { describe: () => 'an object' })
  try {
    const member = await sim.join('x', { name: 'b', receive: false })
    await sim.until(member.send('hello', { order: 'total' }))
    await CALLS['bus.publish']({})
    await CALLS['map.set']({})
    await CALLS.waitFor({})
    await expect(member.send('hello', { describe: 1 } as never)).rejects.toThrow('unknown option describe')
  } finally {
    Reflect.deleteProperty(Object.prototype, 'describe')
  }
})

describe('a misplaced option', () => {
  test('of join is rejected with its place', async () => {
    await expect(sim.join('x', { name: 'b', windowBytesMax: 1 } as never)).rejects.toThrow(
      'did you mean limits.windowBytesMax?',
    )
  })

  test('is reported to the logger by calls that take the options of join, but cannot apply it', async () => {
    allowWarnings('TUTTI_OPTION_IGNORED')
    const notes: string[] = []
    const logger = guardedLogger(({ message }) => notes.push(message))
    const ofProcess = { faults: 'loss=0.1', leaveOn: ['SIGTERM'], exitOnFailure: true, logger } as const
    await sim.join('x', { name: 'b', ...ofProcess })
    const noPorts = { network: { close() {} } } as Ports
    const opening = openGroup('x', { ...ofProcess, signal: AbortSignal.abort() }, noPorts)
    await expect(opening).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    expect(notes.map(text => text.split(':')[0])).toEqual([
      'sim.join ignores the option faults',
      'openGroup ignores the option leaveOn',
      'openGroup ignores the option exitOnFailure',
      'openGroup ignores the option faults',
    ])
  })
})

test('openObserver accepts all options of join, and no others', { tags: 'slow' }, async () => {
  const options = { interface: '127.0.0.1', port: Number(ownGroup().at(-1)), expect: 2 }
  await (await openObserver('orders', options)).close()
  await expect(openObserver('orders', { ...options, colour: 1 } as never)).rejects.toThrow('unknown option colour')
})

test('a state machine that is an instance of a class may have fields of its own', async () => {
  class Counter {
    step = 2
    initial = () => 0
    apply = (count: number) => count + this.step
  }
  await sim.until(group.replicate(fresh(), new Counter()))
})

test('a state and a participant may have fields of their own, but a near miss is rejected', async () => {
  const state = { snapshot: () => 'x', restore() {}, restored: false }
  await expect(sim.join('x', { name: 'b', state: { ...state, manualCheckpoint: true } as never })).rejects.toThrow(
    'state: unknown option manualCheckpoint (did you mean manualCheckpoints?)',
  )
  await sim.join('x', { name: 'b', state })
  const participant = { prepare() {}, commit() {}, abort() {}, prepared: [], resources: new Map() }
  await expect(transactions(group, 'bank', { ...participant, recovr: () => [] } as never)).rejects.toMatchObject(
    refusal('participant: unknown option recovr (did you mean recover?)'),
  )
  await sim.until(transactions(group, 'bank', participant))
})
