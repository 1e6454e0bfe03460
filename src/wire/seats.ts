import type { Seat, Seating } from '../base/agreed-view.js'
import { fromHex, toHex } from './bytes.js'
import type { tutti } from './generated/control.js'
import { NAME_BYTES_MAX, SERVERS_MAX } from './limits.js'

export type { Seat, Seating }

/** A member or a joiner, which holds a seat if its log has the seat's id. */
export interface SeatHolder {
  readonly seat?: string | undefined
}

/** The seats that count, old and new ones. */
export const allSeats = ({ seats = [], formerSeats = [] }: Seating): Seat[] => [
  ...seats,
  ...formerSeats.filter(({ id }) => !seats.some(seat => seat.id === id)),
]

export const holdsSeat = (seating: Seating, { seat }: SeatHolder): boolean =>
  allSeats(seating).some(({ id }) => id === seat)

/** The seats that none of `present` holds. */
export const absentSeats = (seats: readonly Seat[], present: readonly SeatHolder[]): Seat[] =>
  seats.filter(({ id }) => !present.some(({ seat }) => seat === id))

/** Whether `present` hold a majority of the seats, and during a change of the former ones too. */
export function isSeatMajority({ seats = [], formerSeats }: Seating, present: readonly SeatHolder[]): boolean {
  const isMajority = (list: readonly Seat[]): boolean => 2 * absentSeats(list, present).length < list.length
  return isMajority(seats) && (formerSeats === undefined || isMajority(formerSeats))
}

export const encodeSeatId = (id: string | undefined): Uint8Array | undefined =>
  id === undefined ? undefined : fromHex(id)

export const decodeSeatId = (id: Uint8Array | null | undefined): string | undefined =>
  id?.length === 8 ? toHex(id) : undefined

type WireSeating = Pick<tutti.View.$Properties, 'seats' | 'formerSeats'>

export function encodeSeating({ seats, formerSeats }: Seating): WireSeating {
  const encode = ({ id, name }: Seat): tutti.Seat.$Properties => ({ id: fromHex(id), name })
  return { seats: seats?.map(encode), formerSeats: formerSeats?.map(encode) }
}

/** Returns undefined if the seats are malformed. */
export function decodeSeating(view: WireSeating | null | undefined): Seating | undefined {
  const [seats, formerSeats] = [decodeSeats(view?.seats ?? []), decodeSeats(view?.formerSeats ?? [])]
  if (seats === undefined || formerSeats === undefined) return undefined
  if (seats.length === 0) return formerSeats.length === 0 ? {} : undefined
  return formerSeats.length === 0 ? { seats } : { seats, formerSeats }
}

function decodeSeats(list: readonly tutti.Seat.$Properties[]): Seat[] | undefined {
  if (list.length > SERVERS_MAX) return undefined
  const seats = list.map(({ id, name }) => ({ id: decodeSeatId(id) ?? '', name: name ?? '' }))
  const isSound = seats.every(({ id, name }) => id !== '' && name !== '' && name.length <= NAME_BYTES_MAX)
  return isSound && new Set(seats.map(({ id }) => id)).size === seats.length ? seats : undefined
}
