import { expect, it } from 'vitest'
import { ORDER_STEPS } from '../../campaigns/cluster/ambush.js'
import { LINK_FAULT_KINDS } from '../../campaigns/congestion.js'
import { ORDERS } from '../../campaigns/order-mix.js'
import { FAULT_KINDS } from '../../campaigns/workloads/messages/faults.js'
import { type Schedule, type ScheduledMessage, scheduleOf } from '../../campaigns/workloads/messages/schedule.js'

const seeds = Array.from({ length: 200 }, (_, seed) => seed)
const schedules = seeds.map(seed => scheduleOf(seed, { orders: ORDERS }))
const isCongested = ({ faults }: Schedule): boolean => faults.some(fault => 'link' in fault)

it('equal seeds give equal schedules', () => {
  expect(scheduleOf(5)).toEqual(scheduleOf(5))
  expect(scheduleOf(5)).not.toEqual(scheduleOf(6))
})

it('has two members or more, a minute, 200 messages and three faults or more', { tags: 'slow' }, () => {
  for (const { members, durationMs, messages, faults } of schedules.filter(each => !isCongested(each))) {
    expect(members.length).toBeGreaterThanOrEqual(2)
    expect(members.length).toBeLessThanOrEqual(12)
    expect(durationMs).toBe(60_000)
    expect(messages).toHaveLength(200)
    expect(faults.length).toBeGreaterThanOrEqual(3)
  }
})

it('has no faults in the last fifth', { tags: 'slow' }, () => {
  for (const { faults } of schedules) {
    for (const { atMs, untilMs } of faults) {
      expect(atMs).toBeLessThan(untilMs)
      expect(untilMs).toBeLessThanOrEqual(48_000)
    }
  }
})

it('checks payloads wherever they may be corrupted', () => {
  const corrupting = schedules.filter(({ faults }) => faults.some(fault => fault.kind === 'corrupt'))
  expect(corrupting.length).toBeGreaterThan(0)
  expect(corrupting.filter(({ payloadChecksum }) => !payloadChecksum)).toEqual([])
})

it('lets members send only between their join and their leave', () => {
  const absent = schedules.flatMap(({ members, messages }) => {
    const stays = new Map(members.map(member => [member.name, member]))
    const isThere = (name: string, atMs: number) =>
      stays.get(name)!.joinsAtMs < atMs && atMs < stays.get(name)!.leavesAtMs
    return messages.filter(({ from, to, atMs }) => !isThere(from, atMs) || !isThere(to ?? from, atMs))
  })
  expect(absent).toEqual([])
})

it('has all kinds of faults, late joiners, leavers, slow readers, small windows, large groups and large messages', () => {
  const kinds = new Set(schedules.flatMap(({ faults }) => faults.map(fault => fault.kind)))
  expect([...kinds].sort()).toEqual([...FAULT_KINDS, ...LINK_FAULT_KINDS].sort())
  const members = schedules.flatMap(schedule => schedule.members)
  expect(members.some(member => member.joinsAtMs > 3_000)).toBe(true)
  expect(members.some(member => member.leavesAtMs < 60_000)).toBe(true)
  expect(members.some(member => member.readsMs > 0)).toBe(true)
  expect(schedules.some(schedule => schedule.windowBytesMax !== undefined)).toBe(true)
  expect(schedules.some(schedule => schedule.members.length > 8)).toBe(true)
  const messages = schedules.flatMap(schedule => schedule.messages)
  expect(messages.some(message => message.bytes > 50_000)).toBe(true)
  expect(messages.some(message => message.to !== undefined)).toBe(true)
})

it('has states and replicated states in about half of the seeds', () => {
  const states = schedules.flatMap(({ state }) => state ?? [])
  expect(states.length / schedules.length).toBeCloseTo(0.5, 0)
  expect(states.some(({ bytes }) => bytes > 1_000_000)).toBe(true)
  expect(states.some(({ partMs }) => partMs > 0)).toBe(true)
  expect(states.some(({ restoreMs }) => restoreMs > 1_000)).toBe(true)
  expect(states.some(({ heldBytesMax }) => heldBytesMax !== undefined)).toBe(true)
  const replicas = schedules.flatMap(({ replicas }) => replicas)
  expect(replicas.some(({ reopensAtMs }) => reopensAtMs < Infinity)).toBe(true)
  expect(schedules.some(schedule => schedule.replicas.length === 0)).toBe(true)
})

it('congests a third of the seeds, or all, or none, and keeps the rest of their schedules', () => {
  expect(Math.abs(schedules.filter(isCongested).length / schedules.length - 1 / 3)).toBeLessThan(0.1)
  for (const seed of seeds.slice(0, 20)) {
    const [congested, plain] = [true, false].map(congested => scheduleOf(seed, { congested }))
    expect([isCongested(congested), isCongested(plain)]).toEqual([true, false])
    expect(congested.faults.filter(fault => !('link' in fault))).toEqual(plain.faults)
    expect(congested.members).toEqual(plain.members)
  }
})

it('floods the group during a fault of the switch', () => {
  const { faults, messages } = scheduleOf(1, { faults: ['slow-port'], messages: 0 })
  expect(faults).toMatchObject([{ kind: 'slow-port' }])
  expect(messages.reduce((sum, { bytes }) => sum + bytes, 0)).toBeGreaterThan(100_000)
  expect(messages.filter(({ atMs }) => atMs < faults[0].atMs || atMs > faults[0].untilMs)).toEqual([])
})

it('uses the given options', () => {
  const { members, durationMs, messages, faults } = scheduleOf(1, {
    members: 30,
    seconds: 20,
    messages: 10,
    faults: ['loss', 'pause'],
  })
  expect(new Set(members.map(member => member.name)).size).toBe(30)
  expect(durationMs).toBe(20_000)
  expect(messages).toHaveLength(10)
  expect(faults.map(fault => fault.kind)).toEqual(['loss', 'pause'])
  expect(() => scheduleOf(1, { members: 1 })).toThrow('members must be at least 2, not 1')
  expect(() => scheduleOf(1, { seconds: 5 })).toThrow('seconds must be at least 10, not 5')
})

const share = (messages: readonly ScheduledMessage[], is: (message: ScheduledMessage) => boolean): number =>
  messages.filter(is).length / messages.length

it('mixes the order classes, a quarter of them safe, and in some seeds has one alone', () => {
  const alone = schedules.filter(({ messages }) => new Set(messages.map(({ order }) => order)).size === 1)
  expect(alone.length).toBeGreaterThan(20)
  expect(alone.length).toBeLessThan(60)
  expect(new Set(alone.map(({ messages }) => messages[0].order)).size).toBe(3)
  const mixed = schedules.filter(schedule => !alone.includes(schedule)).flatMap(({ messages }) => messages)
  expect(share(mixed, ({ order }) => order === 'fifo')).toBeCloseTo(0.4, 1)
  expect(share(mixed, ({ order }) => order === 'causal')).toBeCloseTo(0.25, 1)
  expect(share(mixed, ({ order }) => order === 'total')).toBeCloseTo(0.35, 1)
  expect(share(mixed, ({ safe }) => safe)).toBeCloseTo(0.25, 1)
})

it('uses the given order classes, and changes nothing else', () => {
  const only = scheduleOf(3, { orders: ['total', 'causal'] })
  expect(new Set(only.messages.map(({ order }) => order))).not.toContain('fifo')
  const bare = (messages: readonly ScheduledMessage[]) => messages.map(({ atMs, from, bytes }) => [atMs, from, bytes])
  expect(bare(only.messages)).toEqual(bare(scheduleOf(3, { orders: ['fifo'] }).messages))
})

it('has ambushes at every step of ordering', () => {
  const steps = schedules.flatMap(({ faults }) => faults.map(fault => ('step' in fault ? fault.step : undefined)))
  for (const step of ORDER_STEPS) expect(steps).toContain(step)
})
