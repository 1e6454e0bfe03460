import { describe, expect, test } from 'vitest'
import { FlowControl, windowBytesFor } from '../../../src/protocol/multicast/flow-control.js'

const PACKET = 1400

describe('the flow-control window', () => {
  test('limits how many bytes the sender is ahead of the slowest consumer', () => {
    const flow = new FlowControl(10_000)
    expect(flow.room(0)).toBe(10_000)
    expect(flow.room(9_000)).toBe(1_000)
    expect(flow.room(10_400)).toBe(-400)
    flow.onConsumed(4_000)
    expect(flow.room(10_400)).toBe(3_600)
  })

  test('opens for a waiting application when a quarter of it is free, and not before', () => {
    const flow = new FlowControl(10_000)
    expect(flow.isOpen(10_000)).toBe(false)
    flow.onConsumed(2_499)
    expect(flow.isOpen(10_000)).toBe(false)
    flow.onConsumed(2_500)
    expect(flow.isOpen(10_000)).toBe(true)
  })
})

describe('the size of the window', () => {
  test('lets all senders together fill half of the smallest receive buffer', () => {
    expect(windowBytesFor(4, 800_000, PACKET, 4_194_304)).toBe(100_000)
    expect(windowBytesFor(1, 212_992, PACKET, 4_194_304)).toBe(106_496)
  })

  test('is never above its configured maximum, nor below eight packets', () => {
    expect(windowBytesFor(2, 100_000_000, PACKET, 4_194_304)).toBe(4_194_304)
    expect(windowBytesFor(1000, 212_992, PACKET, 4_194_304)).toBe(8 * PACKET)
    expect(windowBytesFor(2, 0, PACKET, 4_194_304)).toBe(8 * PACKET)
  })

  test('in a view without senders is that of one sender', () => {
    expect(windowBytesFor(0, 200_000, PACKET, 4_194_304)).toBe(100_000)
  })
})
