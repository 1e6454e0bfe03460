/**
 * A message's lane decides how much of the window it may use. Each lane has the room of the one before it, and more.
 * See docs/internals/flow-control.md.
 */
export type Lane = typeof APPLICATION | typeof SERVICE | typeof PROTOCOL

/** Applications read these messages, so what the receivers have parked counts against the window. */
export const APPLICATION = 0
/** Services process these messages when they arrive, so only packets that are not consumed count. */
export const SERVICE = 1
/** Other members wait for these messages. They have a reserve beyond the window. */
export const PROTOCOL = 2
