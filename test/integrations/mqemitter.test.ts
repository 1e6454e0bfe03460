import assert from 'node:assert'
import { createRequire } from 'node:module'
import { type Group, pack } from 'tutti'
import { MQEmitterTutti } from 'tutti/mqemitter'
import type { Simulation } from 'tutti/sim'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { membersOf, newWorld } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'
import { leaveAll, localMembers } from './local-members.js'
import { Context } from './node-test.js'

allowWarnings('ERR_TUTTI_OPTION')

/** The published tests for every implementation of the interface. */
const abstractTests = createRequire(import.meta.url)('mqemitter/abstractTest.js')

describe('the tests of mqemitter', () => {
  let group: Group
  beforeAll(async () => {
    group = (await localMembers(1))[0]
  })
  afterAll(leaveAll)

  abstractTests({
    builder: (options?: object) => new MQEmitterTutti(group, options),
    test: (name: string, run: (context: Context) => Promise<void>) =>
      test(name, { tags: 'slow' }, async () => {
        const context = new Context()
        await run(context)
        context.end()
      }),
  })
})

describe('the emitters of several members', () => {
  let sim: Simulation
  beforeEach(() => {
    sim = newWorld()
  })

  /** Emitters that log their messages to the topic 'x'. */
  async function emittersOf(names: readonly string[]) {
    const groups = await membersOf(sim, names)
    const emitters = groups.map(group => new MQEmitterTutti(group))
    const logs = emitters.map(emitter => {
      const log: unknown[] = []
      emitter.on('x', ({ n }, done) => {
        log.push(n)
        done()
      })
      return log
    })
    return { groups, emitters, logs }
  }

  const emit = (emitter: MQEmitterTutti, n: unknown) =>
    new Promise<void>((resolve, reject) => {
      emitter.emit({ topic: 'x', n }, error => (error === undefined ? resolve() : reject(error)))
    })

  test('receive all messages in one order', async () => {
    const { emitters, logs } = await emittersOf(['a', 'b', 'c'])
    await sim.until(Promise.all(emitters.flatMap((emitter, i) => [1, 2, 3].map(n => emit(emitter, 10 * i + n)))))
    await sim.runUntil(() => logs.every(log => log.length === 9))
    expect(new Set(logs.map(log => log.join())).size).toBe(1)
  })

  test('call back with the error if the group has not delivered the message', async () => {
    const { groups, emitters, logs } = await emittersOf(['a', 'b', 'c'])
    const heal = sim.partition(['c'])
    const lost = expect(emit(emitters[2], 1)).rejects.toMatchObject({ code: 'ERR_TUTTI_EXCLUDED' })
    await sim.runUntil(() => groups[0].view.members.length === 2)
    heal()
    await sim.until(lost)
    await sim.until(emit(emitters[2], 2))
    await sim.runUntil(() => logs.every(log => log.length === 1))
    expect(logs).toEqual([[2], [2], [2]])
  })

  test('call back for messages on their way when one closes', async () => {
    const { emitters, logs } = await emittersOf(['a', 'b'])
    const sent = emit(emitters[0], 1)
    await new Promise<void>(resolve => emitters[0].close(resolve))
    await sim.until(sent)
    await sim.runUntil(() => logs[1].length === 1)
    expect(logs[0]).toEqual([])
  })

  test('call back with the error of a topic or a listener, and report it without a callback', async () => {
    const { groups, emitters } = await emittersOf(['a'])
    const errors: string[] = []
    const note = (error?: Error) => void errors.push(`${error?.message}`)
    groups[0].on('error', note)
    emitters[0].on('broken', () => assert.fail('a bug'))
    for (const topic of ['a/'.repeat(100), 5 as never, 'a/'.repeat(99), 'broken']) emitters[0].emit({ topic }, note)
    await sim.run(50)
    emitters[0].emit({ topic: 'x', n: /a/ })
    await sim.run(50)
    expect(errors).toEqual(
      ['100 levels', 'a string', 'undefined', 'a bug', 'cannot encode'].map(text => expect.stringContaining(text)),
    )
  })

  test('drop malformed messages, and report content that cannot be sent', async () => {
    const { groups, emitters, logs } = await emittersOf(['a', 'b'])
    for (const bytes of ['', 'x', pack(5), pack([1]), pack([1, { topic: 1 }])])
      await sim.until(groups[0].channel('mqemitter').send(bytes))
    await expect(emit(emitters[0], () => {})).rejects.toThrow()
    await sim.until(emit(emitters[0], 1))
    await sim.runUntil(() => logs[1].length === 1)
    expect(logs).toEqual([[1], [1]])
  })
})
