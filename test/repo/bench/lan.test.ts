import { expect, test } from 'vitest'
import { type LanMember, limitOf } from '../../../bench/lan/limit.js'
import type { LanSettings } from '../../../bench/lan/settings.js'
import { LanTally } from '../../../bench/lan/tally.js'

const SETTINGS: LanSettings = {
  members: 2,
  senders: 2,
  size: 20,
  order: 'causal',
  warmUp: 1,
  seconds: 1,
  log: false,
  peers: false,
}

/** a sends three messages. b sends one after the first of them. */
function tallyOf(sequence: string): LanTally {
  const [a, b, reader] = [0, 1, 2].map(() => new LanTally(SETTINGS))
  const messages: Record<string, Buffer> = { aX: Buffer.alloc(5) }
  for (; a.sent < 3; a.sent++) messages[`a${a.sent}`] = Buffer.from(a.next(0))
  b.onMessage('a', messages.a0)
  messages.b0 = b.next(1)
  for (const name of sequence.split(' ')) reader.onMessage(name[0], messages[name])
  reader.onEnd('a', 0, 3)
  return reader
}

test.each([
  ['a0 b0 a1 a2', undefined],
  ['a0 a2 a1', 'message 2 of a in place of message 1'],
  ['a0 a0 a1 a2', 'message 0 of a in place of message 1'],
  ['a0 a1', '2 of the 3 messages of a'],
  ['b0 a0 a1 a2', 'message 0 of b before one that it follows'],
  ['aX', 'a message of a with 5 bytes'],
])('the fault of %s is %s', (sequence, fault) => expect(tallyOf(sequence).fault).toBe(fault))

test('two interleavings have different digests', () =>
  expect(tallyOf('a0 b0 a1 a2').digest).not.toBe(tallyOf('a0 a1 b0 a2').digest))

test.each<[string, string | null, Partial<LanSettings>, Partial<LanMember>, Partial<LanMember>]>([
  ['link', null, { rate: 2_000 }, {}, {}],
  ['rate', null, { rate: 1_000 }, {}, {}],
  ['cap', null, {}, { limitedBy: 'cap' }, {}],
  ['starved', 'b', {}, {}, { busyPercent: 95 }],
  ['cpu', 'b', {}, {}, { busyPercent: 95, cpuPercent: 100 }],
  ['disk', 'b', { log: true }, { limitedBy: 'reader', slowReader: 'b' }, {}],
  ['host', null, {}, {}, { address: 'A' }],
  ['loss', 'b', {}, { repairs: 200 }, { nacks: 100 }],
  ['window', null, {}, { limitedBy: 'reader' }, {}],
])('the limit is %s at %s', (cause, member, settings, sender, receiver) => {
  const usual = { cpuPercent: 20, busyPercent: 25, packets: 1_000, repairs: 0, nacks: 0, mbitIn: 8, mbitOut: 8 }
  const members = [
    { ...usual, name: 'a', address: 'A', isSender: true, sentPerSecond: 1_000, limitedBy: 'network', ...sender },
    { ...usual, name: 'b', address: 'B', isSender: false, sentPerSecond: 0, limitedBy: null, ...receiver },
  ]
  expect(limitOf({ ...SETTINGS, ...settings }, members as LanMember[])).toMatchObject({ cause, member })
})
