// @module-tag slow

import { expect, test } from 'vitest'
import { seatsIn } from '../../../src/base/reports.js'
import type { Operator } from '../../../src/cli/operator/operator.js'
import { planReform, reformGroup } from '../../../src/cli/operator/reforming.js'
import { removeSeat } from '../../../src/cli/operator/seats.js'
import { namesIn } from '../../setup/logged-world.js'
import { OperatedWorld } from '../../setup/operated-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const SERVERS = { servers: 3 }

async function three() {
  const world = new OperatedWorld()
  const members = await Promise.all([...'abc'].map(name => world.spawn(name, SERVERS)))
  await world.run(500)
  return { world, members, operator: await world.operator() }
}

/** Starts a server whose join need not resolve. */
const launch = (world: OperatedWorld, name: string) =>
  world.launch(name, 'orders', { name, ...SERVERS, log: { dir: 'log' }, waiting() {} })

async function statesOf(world: OperatedWorld, operator: Operator) {
  const seats = seatsIn(await world.until(operator.find()))
  return Object.fromEntries(seats.map(({ name, state }) => [name, state]))
}

test('seats are listed with a quorum, without one, and without any view', async () => {
  const { world, operator } = await three()
  world.cutPower('c')
  await world.run(2_000)
  expect(await statesOf(world, operator)).toEqual({ a: 'voting', b: 'voting', c: 'absent' })
  world.cutPower('b')
  await world.run(2_000)
  expect(await statesOf(world, operator)).toEqual({ a: 'waiting', b: 'absent', c: 'absent' })
  world.cutPower('a')
  void launch(world, 'b')
  expect(await statesOf(world, operator)).toEqual({ a: 'absent', b: 'waiting', c: 'absent' })
})

test.each(['runs', 'is absent'])('the log of a member that %s counts no more when its seat is removed', async how => {
  allowWarnings('ERR_TUTTI_REMOVED')
  const { world, operator } = await three()
  if (how === 'is absent') world.cutPower('c')
  await world.run(2_000)
  expect(await world.until(removeSeat(operator, 'c', 30_000))).toMatchObject({ name: 'c' })
  expect(await statesOf(world, operator)).toEqual({ a: 'voting', b: 'voting' })
  await expect(world.until(removeSeat(operator, 'b', 30_000))).rejects.toMatchObject({ code: 'ERR_TUTTI_QUORUM' })
  await expect(world.until(removeSeat(operator, 'c', 30_000))).rejects.toThrow("has no seat 'c'")
  world.cutPower('a', 'b')
  expect(await world.isPending(Promise.race(['b', 'c'].map(name => launch(world, name))))).toBe(true)
})

test('a group that is re-formed from one seat gives new ones to new servers', async () => {
  allowWarnings('TUTTI_POSSIBLE_LOSS')
  const { world, members, operator } = await three()
  const [a] = members
  await world.confirm(a, 'one')
  world.cutPower('b', 'c')
  await world.run(2_000)
  await world.until(reformGroup(operator, await world.until(planReform(operator))))
  const d = await world.spawn('d', SERVERS)
  await world.spawn('e', SERVERS)
  world.cutPower('a')
  await world.confirm(d, 'two')
  expect([namesIn(d), d.texts]).toEqual([
    ['d', 'e'],
    ['one', 'two'],
  ])
  expect(await statesOf(world, operator)).toEqual({ a: 'absent', d: 'voting', e: 'voting' })
})
