import { count, MessageFormat, orNull, text } from '../formats.js'

/** Only members that have announced a responder, or have asked for the list of one, get messages on this channel. */
export const RESPONDERS_CHANNEL = 'tutti:responders'

export type ResponderNotice =
  /** From a caller: send your responders, and all later changes. */
  | readonly ['watch']
  | readonly ['open', id: number, bus: string, pattern: string]
  /** All responders that the member has now have been sent. */
  | readonly ['listed']
  /** The responder will run none of the caller's requests after that one. Null: none has arrived. */
  | readonly ['close', id: number, lastRequest: number | null]

export const NOTICES = new MessageFormat<ResponderNotice>({
  watch: [],
  open: [count, text, text],
  listed: [],
  close: [count, orNull(count)],
})

export type SendNotice = (incarnation: string, notice: ResponderNotice) => void
