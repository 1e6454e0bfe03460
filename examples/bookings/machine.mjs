/** The rules of the booking service. Every server runs them on the same changes, in the same order. */

/** Version 2 limits the seats of one guest. The code for version 1 stays, because logs still have its changes. */
export const VERSION = 2
const SEATS_PER_GUEST = 6

export const bookings = {
  initial: () => ({ free: Number(process.env.SEATS ?? 100), byNumber: new Map(), byGuest: new Map() }),
  apply(state, change, { reply }) {
    if (change.version > VERSION) {
      // Exit instead of throwing. An exception would only skip the change, and this server would sell its seats again.
      console.error(`this server is too old for a change of version ${change.version}`)
      process.exit(1)
    }
    reply(change.op === 'book' ? book(state, change) : cancel(state, change))
  },
}

function book(state, { version, guest, count }) {
  const own = state.byGuest.get(guest) ?? []
  const held = own.reduce((sum, booking) => sum + booking.count, 0)
  if (version >= 2 && held + count > SEATS_PER_GUEST) return { error: `at most ${SEATS_PER_GUEST} seats for a guest` }
  if (count > state.free) return { error: 'sold out' }
  // Both indexes refer to the same object. Snapshots preserve such shared references.
  const booking = { number: state.byNumber.size + 1, guest, count }
  state.byNumber.set(booking.number, booking)
  state.byGuest.set(guest, [...own, booking])
  state.free -= count
  return booking
}

function cancel(state, { number }) {
  const booking = state.byNumber.get(number)
  if (!booking?.count) return { error: 'no such booking' }
  const { count } = booking
  booking.count = 0
  state.free += count
  return { refunded: count }
}
