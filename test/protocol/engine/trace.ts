import { Message } from '../../../src/base/delivery.js'
import { orderNameOf } from '../../../src/runtime/send-options.js'
import { AgreementTap, type Voters } from '../../../src/sim/agreement-tap.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import { hash32 } from '../../../src/wire/checksum.js'
import { isSafeClass } from '../../../src/wire/order.js'
import type { Entry, Member } from './member.js'

/** A control datagram, and the process that sent it. */
export interface SentControl {
  readonly process: string
  readonly bytes: Uint8Array
}

const TEXT_MAX = 64

/** A text that stands for a message: equal for equal bytes. */
export function payloadOf(bytes: Uint8Array): string {
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, Math.min(bytes.length, TEXT_MAX)).toString('latin1')
  return bytes.length <= TEXT_MAX ? text : `${text.slice(0, 20)} (${bytes.length} bytes, ${hash32(bytes)})`
}

/** The records of the members as a trace for the checkers. */
export function traceOf(members: ReadonlyMap<string, Member>, controls: readonly SentControl[]): TraceLine[] {
  const lines: TraceLine[] = []
  for (const [process, member] of members) lines.push(...linesOf(process, member))
  const taps = new Map<string, AgreementTap>()
  const voters: Voters = new Map()
  for (const { process, bytes } of controls) {
    const tap = taps.get(process) ?? new AgreementTap(members.get(process)!.group, voters)
    taps.set(process, tap)
    for (const event of tap.read(bytes)) lines.push({ process, ...event })
  }
  return lines
}

function linesOf(process: string, { group, record, isClosed, pausedUntilMs, engine }: Member): TraceLine[] {
  const { name } = engine.self
  const incarnation = record[0]?.incarnation ?? engine.self.incarnation
  const lines: TraceLine[] = [{ process, event: 'ready', name, incarnation, group }]
  for (const { event } of record) lines.push(...linesOfEvent(process, event))
  const isOver = record.some(({ event }) => event.type === 'closed')
  if (!isOver && (isClosed || pausedUntilMs === Number.POSITIVE_INFINITY)) lines.push({ process, event: 'crashed' })
  return lines
}

function linesOfEvent(process: string, event: Entry['event']): TraceLine[] {
  if (event instanceof Message) return [{ process, ...messageEvent(event) }]
  switch (event.type) {
    case 'send': {
      const { id, data, messageClass } = event
      return [{ process, op: 'send', id, data, order: orderNameOf(messageClass), safe: isSafeClass(messageClass) }]
    }
    case 'tell':
      return [{ process, op: 'tell', id: event.id, data: event.data, to: event.to }]
    case 'leave':
      return [{ process, op: 'leave' }]
    case 'sent':
      return [{ process, event: 'sent', id: event.id, view: event.view }]
    case 'lost':
      return [{ process, event: 'error', id: event.id, code: event.code, message: '' }]
    case 'view': {
      const { lineage, id, members, primary } = event.view
      const transfer = event.change.stayed.map(({ name }) => name)
      return [{ process, event: 'view', lineage, id, members, primary, transfer }]
    }
    case 'blocked':
    case 'unblocked':
      return [{ process, event: event.type, reason: event.reason }]
    case 'merged':
      return [{ process, event: 'merged', lineage: event.lineage, won: event.won }]
    case 'excluded':
      return 'incarnation' in event ? [{ process, event: 'excluded', incarnation: event.incarnation }] : []
    case 'closed': {
      const { error } = event
      const left = { process, event: 'left' } as const
      return error === undefined
        ? [left]
        : [{ process, event: 'error', code: error.code, message: error.message }, left]
    }
    default:
      return []
  }
}

function messageEvent(message: Message) {
  const { name: from, incarnation } = message.from
  const data = payloadOf(message.data)
  if (message.type === 'told') return { event: 'told', from, incarnation, data } as const
  const { view, order, index, safe } = message
  return { event: 'message', from, incarnation, view, order, index, safe, data } as const
}
