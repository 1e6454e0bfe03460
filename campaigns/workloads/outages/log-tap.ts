import type { LogEntry, LogPort } from '../../../src/base/ports.js'
import { decodeRecord } from '../../../src/log/record.js'
import { overriding } from '../../../src/sim/overriding.js'
import { toHex } from '../../../src/wire/bytes.js'
import { type AgreedView, decodeView } from '../../../src/wire/view-codec.js'
import type { OutageObservation, StoredView } from './history.js'

/** Returns a log that reports the views and votes that its member appends, and when each of these views is on disk. */
export function tapLog(log: LogPort, note: (observation: OutageObservation) => void): LogPort {
  const unsynced: { readonly number: number; readonly tag: number }[] = []
  const appended = ({ type, body }: LogEntry, number: number): void => {
    const record = decodeRecord({ number, type, body: Buffer.concat(body) })
    if (record?.type !== 'view' && record?.type !== 'vote') return
    const view = decodeView(record.type === 'view' ? record.body.view : record.body.next)
    const { incarnation } = record.body
    // A view without an incarnation is a copy from the log of another member.
    if (view === undefined || !incarnation?.length) return
    note({ type: 'store', as: record.type, view: storedView(view), incarnation: toHex(incarnation) })
    if (record.type === 'view') unsynced.push({ number, tag: view.tag })
  }
  return overriding(log, {
    start(handler) {
      const synced = (upTo: number): void => {
        while (unsynced[0]?.number <= upTo) note({ type: 'synced', tag: unsynced.shift()!.tag })
        handler.synced(upTo)
      }
      log.start(overriding(handler, { synced }))
    },
    append(entries, sync) {
      const last = log.append(entries, sync)
      for (const [i, entry] of entries.entries()) appended(entry, last - entries.length + 1 + i)
      return last
    },
  })
}

function storedView({ lineage, era, id, tag, expect, members, seats, formerSeats }: AgreedView): StoredView {
  return {
    lineage,
    era,
    id,
    tag,
    isProvisional: expect > 0,
    members: members.map(({ name, incarnation, voter, seat }) => ({ name, incarnation, voter, seat })),
    seats: seats?.map(seat => seat.id),
    formerSeats: formerSeats?.map(seat => seat.id),
  }
}
