// @module-tag slow

import { describe, expect, test, vi } from 'vitest'
import { SOAK } from '../../tier.js'
import { BareView } from './bare-view.js'

const SENDER = 10

/** A view whose members know the round trip, and whose sender has opened its window. */
function warmView(members: number, votersMax: number | undefined): BareView {
  const view = new BareView(members, votersMax)
  view.run(500)
  view.transfer(SENDER, 300)
  return view
}

const congestionOf = ({ hosts }: BareView) => hosts[SENDER].streams.out.throttle.congestion!

const FEW: [members: number, loss: number][] = [[20, 0.1]]
const MORE: typeof FEW = [...FEW, [30, 0.05], [100, 0.02], [100, 0.05]]

describe.each([
  ['with followers', 7],
  ['without followers', undefined],
])('in a large view %s', (_, votersMax) => {
  test.each(SOAK ? [...MORE, [300, 0.02]] : MORE)(
    'the sender does not take lost reports for a queue when %i members lose %f of all packets',
    (members, loss) => {
      const view = warmView(members, votersMax)
      for (const host of view.hosts) host.loss = loss
      // A sender that has backed off for good delivers a few hundred messages a second.
      expect(view.transfer(SENDER, 1_500, 500)).toBeGreaterThan(5_000)
      const { path, reportsMs } = congestionOf(view)
      const { delayMs, stallMs } = path.estimate
      expect(delayMs).toBeLessThan(3)
      expect(reportsMs).toBeLessThanOrEqual(1.25 * (2 * delayMs + stallMs))
    },
  )

  test('one slow port sets the rate under random loss too, and its queue stays short', () => {
    const view = warmView(17, votersMax)
    for (const host of view.hosts) host.loss = 0.02
    view.hosts[8].port = { bytesPerMs: 12_500, queueBytes: 1_000_000 }
    // Repairs take a tenth of the port.
    expect(view.transfer(SENDER, 3_000)).toSatisfy((rate: number) => rate > 9_000 && rate < 11_500)
    // The target of 4 ms, the round trip, and the jitter that repairs cause. The port holds 80 ms.
    expect(congestionOf(view).path.controller.windowBytes).toBeLessThan(10 * 12_500)
  })
})

test.each([
  [4, 0.2],
  [8, 0.2],
])('nor does the sender in a view of %i members that lose %f of all packets', (members, loss) => {
  const view = new BareView(members, undefined)
  view.run(500)
  view.transfer(1, 300)
  for (const host of view.hosts) host.loss = loss
  expect(view.transfer(1, 3_000, 2_000)).toBeGreaterThan(2_000)
})

test.each([
  [100, true],
  [300, false],
])('whether a view of %i members repairs by parity: %s', (members, hasParity) => {
  const view = warmView(members, 7)
  const onParity = vi.spyOn(view.hosts[0].streams, 'onParity')
  for (const host of view.hosts) host.loss = 0.01
  expect(view.transfer(SENDER, 1_000)).toBeGreaterThan(5_000)
  expect(onParity.mock.calls.length > 0).toBe(hasParity)
})

test('loss in a view of 500 members causes no implosion of reports at the sender', { tags: 'soak' }, () => {
  const view = warmView(500, 7)
  const onControl = vi.spyOn(view.hosts[SENDER].streams, 'onControl')
  for (const host of view.hosts) host.loss = 0.01
  expect(view.transfer(SENDER, 1_200)).toBeGreaterThan(5_000)
  const reporters = new Set(onControl.mock.calls.filter(([, body]) => body.report).map(([rank]) => rank))
  expect(reporters.size).toBeLessThan(100)
})
