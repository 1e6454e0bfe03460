// @module-tag slow

import { join } from 'tutti'
import { transactions } from 'tutti/transactions'
import { expect, onTestFinished, test, vi } from 'vitest'
import { DemoPlayer } from '../../src/cli/demo/stage.js'
import { freePort } from '../ports.js'
import { runTutti } from './pipe-process.js'

test('a pipe calls and votes; tutti state lists what it leaves in doubt, and forgets it', async () => {
  const port = freePort()
  const where = ['shop', '--interface', '127.0.0.1', '--port', String(port)]
  const group = await join('shop', { name: 'a', interface: '127.0.0.1', port, failureTimeoutMs: 10_000, waiting() {} })
  onTestFinished(() => group.leave())
  const participant = { prepare: vi.fn(), commit() {}, abort: vi.fn() }
  const orders = await transactions(group, 'orders', participant)
  const pipe = new DemoPlayer('p', [...where, '--transactions', 'orders', '--participant', '--protocol', 'two-phase'])
  onTestFinished(() => pipe.kill())
  const exchange = (command: object, name: string, from = pipe.events.length) => {
    pipe.command(command)
    return vi.waitUntil(() => pipe.events.slice(from).find(({ event }) => event === name), { timeout: 30_000 })
  }
  const begin = (parts: object) => exchange({ op: 'transaction', id: 'call', parts }, 'prepare')

  const { tx, part } = await begin({ p: { apples: 2 } })
  expect(part).toEqual({ apples: 2 })
  for (const bad of [
    { op: 'vote', tx },
    { op: 'vote', tx: 'other', yes: true },
    { op: 'done', tx },
  ])
    expect((await exchange(bad, 'error')).code).toBe('ERR_TUTTI_COMMAND')
  expect((await exchange({ op: 'transaction' }, 'error')).code).toBe('ERR_TUTTI_OPTION')
  expect(await exchange({ op: 'vote', tx, yes: true }, 'committed')).toMatchObject({ id: 'call', tx })
  expect((await exchange({ op: 'done', tx, error: 'busy' }, 'commit')).tx).toBe(tx)
  pipe.command({ op: 'done', tx })
  expect((await exchange({ op: 'outcome', tx }, 'outcome')).outcome).toBe('committed')
  const no = { op: 'vote', tx: (await begin({ p: 1 })).tx, yes: false }
  expect(await exchange(no, 'error')).toMatchObject({ code: 'ERR_TUTTI_TRANSACTION', reason: 'refused', by: 'p' })
  await expect(orders.transaction({ p: new Map() })).rejects.toThrow('JSON cannot represent')

  const lost = await exchange({ op: 'transaction', tx: 'order-7', parts: { p: 1 } }, 'prepare')
  await exchange({ op: 'vote', tx: lost.tx, yes: true }, 'commit')
  group.on('error', () => {})
  pipe.command({ op: 'done', tx: 'order-7', heuristic: 'the part is gone' })
  await expect.poll(() => orders.pending().at(-1)?.status).toBe('heuristic')
  expect((await runTutti(['state', ...where])).stdout).toMatch(
    /^order-7 +orders +two-phase +heuristic +p +p\n\norder-7 committed, but not at p: the part is gone$/m,
  )
  expect((await runTutti(['state', ...where, '--dismiss', 'order-7'])).stdout).toBe('dismissed order-7\n')

  const doubtful = await begin({ a: 1, p: 1 })
  await expect.poll(() => participant.prepare).toHaveBeenCalled()
  pipe.kill()
  await expect.poll(() => orders.participants).toEqual(['a'])
  expect((await runTutti(['state', ...where])).stdout).toMatch(
    new RegExp(`^${doubtful.tx} +orders +two-phase +in-doubt +p +p$`, 'm'),
  )
  expect((await runTutti(['state', ...where, '--forget', 'typo'])).code).toBe(2)
  expect((await runTutti(['state', ...where, '--forget', 'p'])).stdout).toBe('forgot p in 3 transactions\n')
  await expect.poll(() => orders.pending()).toEqual([])
  expect(participant.abort).toHaveBeenCalledOnce()
})

test('tutti demo commit shows that only two-phase commit blocks', async () => {
  const { code, stdout, stderr } = await runTutti(['demo', 'commit', '--json'])
  expect([code, stderr]).toEqual([0, ''])
  expect(JSON.parse(stdout).results).toMatchObject([{ blocked: false }, { blocked: true }, { blocked: false }])
})
