import { expect, test } from 'vitest'
import * as timing from '../../src/wire/timing.js'

const { BEACON_MS_MAX, CLOCK_MARGIN, HASTENED_BEACON_MS, JOIN_MS_MAX, PRESENT_MS, STATUS_MS } = timing

test.each([
  ['a lease outlasts a status message and its echo, also if one is lost', timing.LEASE_MS, 3 * STATUS_MS],
  ['a joiner hears of a group before it founds one', timing.SEARCH_MS, HASTENED_BEACON_MS],
  ['a survivor hears of a newer one before it continues', timing.SURVIVOR_LISTEN_MS, BEACON_MS_MAX],
  ['no restart begins between two beacons of a running group', timing.SEATS_DEFER_MS, BEACON_MS_MAX],
  ['an excluded member enters no other lineage between two beacons of its own', timing.OWN_LINEAGE_MS, BEACON_MS_MAX],
  ['a survivor stays present if one beacon is lost', PRESENT_MS, 2 * BEACON_MS_MAX],
  ['a joiner stays present if one request is lost', PRESENT_MS, 2 * 1.5 * JOIN_MS_MAX],
])('%s, although clocks differ in speed', (_, waitMs, intervalMs) => {
  expect(waitMs).toBeGreaterThan(intervalMs * (1 + CLOCK_MARGIN))
})
