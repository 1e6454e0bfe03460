import { spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { Simulation } from 'tutti/sim'
import { describe, expect, onTestFinished, test } from 'vitest'
import { World } from '../setup/world.js'
import { allowWarnings, notePrintedWarnings, takeUnnamed, warningsOf, watchWarnings } from './warnings.js'

const warn = (code: string) => process.emitWarning('look', { code })
const unnamedCodes = async () => (await takeUnnamed()).map(({ code }) => code)

allowWarnings('NAMED_BY_FILE')

describe.skipIf(process.env.LIST_WARNINGS)('the guard fails a test', () => {
  test.fails('whose last statement warns', () => warn('UNNAMED'))

  test.fails('whose cleanup warns', () => onTestFinished(() => warn('UNNAMED')))

  test.fails('that names another warning', () => {
    allowWarnings('NAMED')
    warn('UNNAMED')
  })

  test.fails('with the warning that the test before it has named', () => warn('NAMED'))

  test.fails('with the warning of a stall, since this file does not run in real time', () => warn('TUTTI_WAITING'))

  test.fails('whose child process warns', async () => {
    await once(watchWarnings(spawn(process.execPath, ['-e', 'process.emitWarning("look")'])), 'close')
  })
})

describe('the guard', () => {
  test('passes the warnings that a test or its file names', async () => {
    allowWarnings('NAMED')
    for (const code of ['NAMED', 'NAMED_BY_FILE', 'READ', 'UNNAMED', 'UNNAMED']) warn(code)
    expect(await warningsOf('READ')).toEqual(['look'])
    expect(await unnamedCodes()).toEqual(['UNNAMED'])
  })

  test('knows a warning without a code by its type', async () => {
    new EventEmitter().setMaxListeners(1).on('x', Math.abs).on('x', Math.abs)
    expect(await unnamedCodes()).toEqual(['MaxListenersExceededWarning'])
  })

  test("gets the warnings that go to a world's logger", async () => {
    const world = new World()
    await world.join('orders\u200b', world.optionsOf('a'))
    expect(await unnamedCodes()).toEqual(['TUTTI_GROUP_NAME'])
  })

  test('waits for a simulation that the test has left running', async () => {
    const sim = new Simulation()
    await sim.join('orders', { name: 'a' })
    sim.at(50_000, () => warn('LATE'))
    void sim.run(60_000)
    expect(await unnamedCodes()).toEqual(['LATE'])
  })

  test('gets the code and the message that a child prints', async () => {
    const program = "process.emitWarning('look', { type: 'TuttiWarning', code: 'UNNAMED' }); console.error('other')"
    await once(watchWarnings(spawn(process.execPath, ['-e', program])), 'close')
    expect(await takeUnnamed()).toEqual([{ code: 'UNNAMED', message: 'look' }])
  })

  test('reads the log of `tutti pipe`', async () => {
    notePrintedWarnings('{"level":40,"time":1,"pid":2,"hostname":"h","code":"UNNAMED","msg":"look"}\n')
    expect(await takeUnnamed()).toEqual([{ code: 'UNNAMED', message: 'look' }])
  })
})
