import type { LogEntry } from '../../../src/base/ports.js'
import { PersistentState } from '../../../src/log/persistent-state.js'
import { encodeRecord } from '../../../src/log/record.js'
import { fromHex } from '../../../src/wire/bytes.js'
import { type AgreedView, encodeView, type Peer } from '../../../src/wire/view-codec.js'

/** The incarnation of a life such as `a1`, the first one of member a. */
export const incarnationOf = (life: string): string => life.repeat(8)

export const peerOf = (life: string): Peer => ({
  name: life[0],
  incarnation: incarnationOf(life),
  endpoint: { address: '10.0.0.1', port: Number.parseInt(life, 16) },
  voter: true,
  receiveBufferBytes: 65_536,
  packetBytes: 512,
  state: 'held',
  provider: null,
  hasLog: true,
})

/** A view of a group with logs. */
export const viewOf = (id: number, ...lives: string[]): AgreedView => ({
  lineage: '11'.repeat(8),
  origin: '11'.repeat(8),
  id,
  tag: id,
  members: lives.map(peerOf),
  primary: true,
  forks: 0,
  failureTimeoutMs: 600,
  slowMs: 0,
  continues: false,
  logged: true,
  era: 0,
  features: 0,
  quorumMin: 1,
  expect: 0,
  replaced: [],
  checkBodies: false,
  messageBytesMax: 1_000,
  tokenBase: 0,
  packetBytes: 512,
})

export const installed = (life: string, view: AgreedView, index = 0): LogEntry =>
  encodeRecord('view', { view: encodeView(view), index, incarnation: fromHex(incarnationOf(life)) })

export const voted = (life: string, next: AgreedView): LogEntry =>
  encodeRecord('vote', { ballot: 65_536, next: encodeView(next), incarnation: fromHex(incarnationOf(life)) })

/** The knowledge of a member whose log has these records. */
export function standingOf(...entries: LogEntry[]): PersistentState {
  const persisted = new PersistentState()
  persisted.takeAll(entries.map(({ type, body }, i) => ({ number: i + 1, type, body: body[0] })))
  return persisted
}
