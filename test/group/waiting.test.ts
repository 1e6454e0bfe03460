import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import pino from 'pino'
import type { Waiting } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { INVITED, joinBlockerOf } from '../../src/protocol/membership/discovery/join-blockers.js'
import { Sightings } from '../../src/protocol/membership/sightings.js'
import { membersOf, newWorld } from '../setup/world.js'

let sim: ReturnType<typeof newWorld>
let seen: Waiting[]
const waiting = (report: Waiting) => seen.push(report)
beforeEach(() => {
  sim = newWorld()
  seen = []
})

describe('a call names a dead member that the group has not excluded yet', { tags: 'slow' }, () => {
  async function survivor() {
    const [, b] = await membersOf(sim, ['a', 'b', 'c'], { failureTimeoutMs: 20_000 })
    await sim.run(1_000)
    sim.crash('c', { isSilent: true })
    return b
  }

  test('a safe send', async () => {
    const b = (await survivor()).on('waiting', waiting)
    b.send('x', { safe: true }).catch(() => {})
    await sim.run(2_600)
    expect(seen).toMatchObject([{ call: 'send', reason: 'unanswered', members: ['c'] }])
  })

  test('leave', async () => {
    const b = (await survivor()).on('waiting', waiting)
    b.leave().catch(() => {})
    await sim.run(2_600)
    expect(seen).toMatchObject([{ call: 'leave', reason: 'unanswered', members: ['c'] }])
  })

  test('join', async () => {
    await survivor()
    sim.join('orders', { name: 'd', waiting }).catch(() => {})
    await sim.run(2_600)
    expect(seen).toMatchObject([{ call: 'join', reason: 'view-change', members: ['c'] }])
  })
})

test('safe sends that follow each other without a break are not reported', { tags: 'slow' }, async () => {
  const [a, b] = await membersOf(sim, ['a', 'b'], { waiting })
  sim.impair({ delayMs: [20, 20] })
  let isOver = false
  const sending = (async () => {
    while (!isOver) await a.send('x', { safe: true })
  })()
  for (const member of [a, b]) member.on('message', () => {})
  await sim.run(2_600)
  isOver = true
  await sim.until(sending)
  expect(seen).toEqual([])
})

test('the logger and the diagnostics channel receive the report too', async () => {
  const lines: unknown[] = []
  const logger = pino({ level: 'warn' }, { write: line => lines.push(JSON.parse(line)) })
  const published = (message: unknown) => waiting((message as { waiting: Waiting }).waiting)
  subscribe('tutti:waiting', published)
  sim.join('orders', { name: 'a', expect: 2, logger }).catch(() => {})
  await sim.run(2_600)
  unsubscribe('tutti:waiting', published)
  for (const reports of [seen, lines]) expect(reports).toMatchObject([{ call: 'join', reason: 'members' }])
})

test('tell names the member that does not read', { tags: 'slow' }, async () => {
  const [a] = await membersOf(sim, ['a', 'b'])
  a.on('waiting', waiting)
  for (let i = 0; i < 10; i++) void a.tell('b', new Uint8Array(50_000))
  await sim.run(2_600)
  expect(seen).toMatchObject([{ call: 'send', reason: 'window', members: ['b'] }])
})

test('a joiner blames the packet size only if the invitation has not arrived', () => {
  const seen = new Sightings()
  seen.note('wait', 5_000, { wait: { reason: INVITED } })
  const reasonOf = (invitedAtMs: number) => {
    seen.note('invitation', invitedAtMs)
    return joinBlockerOf(seen, 0, 0, 5_010).reason
  }
  expect([reasonOf(0), reasonOf(5_000)]).toEqual(['packet-size', 'view-change'])
})
