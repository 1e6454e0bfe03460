// Every call that takes options, and accepted unknown ones in a release: it still works, and warns once.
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
import { observePage } from 'tutti/observe'
import { TuttiStore } from 'tutti/rate-limit'
import { runCoordinator, runOnce } from 'tutti/run-once'
import * as simulator from 'tutti/sim'
import { createAdapter } from 'tutti/socket.io'
import { transactions } from 'tutti/transactions'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { ownGroup } from '../cli/pipe-process.js'
import { allowWarnings } from '../warnings/warnings.js'
import { optionWarningsOf } from './option-warnings-of.js'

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
const NO_RUN = { bytes: 100, members: 4, seconds: 1, warmUpSeconds: 1, repetitions: 0, trains: true, onRun() {} }
/** Without a repetition, a benchmark starts no process, and may fail for lack of figures. */
const withoutRun = (run: (options: never) => Promise<unknown>, keys: string) => (options: object) => {
  const own = Object.entries(NO_RUN).filter(([key]) => keys.includes(key))
  return run({ ...Object.fromEntries(own), ...options } as never).catch(() => {})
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
  'group.acceptLoss': options => sim.until(group.acceptLoss('none', options).catch(() => {})),
  'group.dropState': options => sim.until(group.dropState('none', options).catch(() => {})),
  slowMember: options => sim.join(fresh(), { name: 'b', slowMember: { afterMs: 1_000, then: 'exclude', ...options } }),
  createAdapter: options => createAdapter(group, options),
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
  TuttiStore: options => new TuttiStore(group, Object.keys(options).length ? (options as never) : fresh()).shutdown(),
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
  'the workload messages': options => [simulator.messageWorkload(options), simulator.scheduleOf(1, options)],
  'the workload state': simulator.stateWorkload,
  'the workload recovery': simulator.recoveryWorkload,
  'the workload outages': simulator.outagesWorkload,
  'the workload calls': simulator.callsWorkload,
  'the workload transactions': simulator.transactionsWorkload,
  'the workload backpressure': simulator.backpressureWorkload,
  'the workload byzantine': simulator.byzantineWorkload,
  'the workload steady': simulator.steadyWorkload,
  'the workload shards': simulator.shardsWorkload,
  'the workload entries': simulator.entriesWorkload,
  'the workload streams': simulator.streamsWorkload,
  'the workload topics': simulator.topicsWorkload,
  'the workload requests': simulator.requestsWorkload,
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

test.each(Object.keys(CALLS))('%s warns once of an unknown option', async call => {
  allowWarnings('ERR_TUTTI_OPTION')
  expect(await optionWarningsOf(() => CALLS[call]({}))).toEqual([])
  const warnings = await optionWarningsOf(async () => {
    await CALLS[call]({ colour: 'red' })
    await CALLS[call]({ colour: 'blue' })
  })
  expect(warnings).toEqual([expect.stringContaining(`${call} ignores the unknown option colour; `)])
})

test.each([
  ['runW5', bench.runW5],
  ['runW7', bench.runW7],
  ['simulateLinks', (options: never) => bench.simulateLinks(null as never, options)],
] as const)('%s warns before it builds a network', { tags: 'slow' }, async (call, run) => {
  const stop = () => {
    throw new Error('far enough')
  }
  const options = Object.defineProperties({ colour: 'red' }, { members: { get: stop }, seconds: { get: stop } })
  const warnings = await optionWarningsOf(() => run(options as never).catch(() => {}))
  expect(warnings).toEqual([expect.stringContaining(`${call} ignores the unknown option colour; `)])
})

describe('a misplaced option', () => {
  test('of join is rejected with its place', async () => {
    await expect(sim.join('x', { name: 'b', windowBytesMax: 1 } as never)).rejects.toThrow(
      'did you mean limits.windowBytesMax?',
    )
  })

  test('is reported by calls that take only some of the options of join', { tags: 'slow' }, async () => {
    const noPorts = { network: { close() {} } } as Ports
    const warnings = await optionWarningsOf(async () => {
      const network = { interface: '127.0.0.1', port: Number(ownGroup().at(-1)) }
      await (await openObserver('orders', { ...network, expect: 2 } as never)).close()
      const ofProcess = { faults: 'loss=0.1', leaveOn: ['SIGTERM'], exitOnFailure: true }
      await sim.join('x', { name: 'b', ...ofProcess })
      const options = { ...ofProcess, signal: AbortSignal.abort() } as const
      await expect(openGroup('x', options, noPorts)).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    })
    expect(warnings.map(text => /^[^:;]+/.exec(text)![0])).toEqual([
      'openObserver ignores the unknown option expect',
      'sim.join ignores the option faults',
      'openGroup ignores the option leaveOn',
      'openGroup ignores the option exitOnFailure',
      'openGroup ignores the option faults',
    ])
  })
})

test('a state and a participant may have fields of their own, but a near miss is reported', async () => {
  const warnings = await optionWarningsOf(async () => {
    const state = { snapshot: () => 'x', restore() {}, restored: false, manualCheckpoint: true }
    await sim.join('x', { name: 'b', state: state as never })
    const participant = { prepare() {}, commit() {}, abort() {}, prepared: [], recovr: () => [] }
    await sim.until(transactions(group, 'bank', participant))
  })
  expect(warnings).toEqual([
    'state ignores the unknown option manualCheckpoint (did you mean manualCheckpoints?)',
    'a participant ignores the unknown option recovr (did you mean recover?)',
  ])
})
