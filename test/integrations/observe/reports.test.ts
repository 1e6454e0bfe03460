import { once } from 'node:events'
import { expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import { encodeReport, Surveyor } from '../../../src/wire/survey.js'
import { membersOf, newWorld } from '../../setup/world.js'

test('members report their vote, and the version in package.json', async () => {
  const sim = newWorld()
  const [a] = await membersOf(sim, ['a'])
  await sim.join('orders', { name: 'b', packetBytes: 512, voter: false })
  expect(a.survey()).toMatchObject({ voter: true, version: manifest.version })
  expect(await sim.until(once(a, 'report'))).toMatchObject([{ name: 'b', voter: false, version: manifest.version }])
})

test('a limit of a later release is none, and a rate that is no count spoils the report', () => {
  const surveyor = new Surveyor(() => 7)
  surveyor.request()
  const read = (fields: object) =>
    surveyor.read({ nonce: 7, name: 'a', incarnation: new Uint8Array(8), ...fields }, { address: '127.0.0.1', port: 1 })
  const sending = { bytesPerSecond: 0, roundTripMs: null, limitedBy: null }
  expect(read({ bytesPerSecond: 0, limitedBy: 'disk' })?.sending).toEqual(sending)
  for (const value of [-1, Number.NaN, Number.POSITIVE_INFINITY]) {
    expect([read({ bytesPerSecond: value }), read({ roundTripMs: value })]).toEqual([undefined, undefined])
  }
})

test('a report leaves out readers and findings that are malformed, or of a later release', () => {
  const surveyor = new Surveyor(() => 7)
  surveyor.request()
  const sound = { subject: 'x', messages: 2, behindMs: 1_500 }
  const unread = [{ ...sound, kind: 9 }, { ...sound, messages: Number.NaN }, { ...sound, behindMs: -1 }, sound]
  const report = surveyor.read(
    { nonce: 7, name: 'a', incarnation: new Uint8Array(8), unread, slowSequencer: { name: 'b', cause: 9 } },
    { address: '127.0.0.1', port: 1 },
  )
  expect([report?.unread, report?.slowSequencer]).toEqual([[{ ...sound, kind: 'subscription' }], undefined])
})

test('a report counts the relayed clients whose names have no room', async () => {
  const [a] = await membersOf(newWorld(), ['a'])
  const surveyor = new Surveyor(() => 7)
  surveyor.request()
  const report = { ...a.survey(), relayed: ['x', 'y'.repeat(200)], relayedOmitted: 20 }
  const { surveyed } = encodeReport(report, 7, 512)
  expect(surveyor.read(surveyed!, a.self.endpoint)).toMatchObject({ relayed: ['x'], relayedOmitted: 21 })
})
