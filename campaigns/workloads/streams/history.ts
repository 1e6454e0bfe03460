import type { Member } from '../../../src/base/types.js'
import type { StreamReceiver } from '../../../src/services/streams/receivers.js'

export const idOf = ({ name, incarnation }: Member): string => `${name}/${incarnation}`

/** One 'stream' event, and what the application made of it. Members are identified by name and incarnation. */
export interface StreamReading {
  readonly member: string
  /** The sender's process and the channel, as the reader saw them. */
  readonly from: string
  readonly channel: string
  bytes: number
  /** Whether each byte was the one that the sender wrote at that offset. */
  isIntact: boolean
  /** The most by which the sender's confirmed writes were ahead while it waited for this reader. */
  leadBytesMax: number
  /** What the window and the reader's buffer hold. */
  readonly leadBytesAllowed: number
  /** 'ended', 'destroyed' by the application, 'crashed' with its process, or an error code. */
  outcome?: string
  /** Whether the work that it passed to `waitUntil` is done, or there is none. */
  isStored: boolean
}

/** What was true of a receiver when the writer finished, or failed because of its receivers. */
export interface StreamReceipt {
  readonly member: string
  readonly state: StreamReceiver['state']
  readonly bytesRead: number
  /** Whether it has been in each of the sender's views since the start. */
  readonly hasRemained: boolean
  /** Whether it had a listener the whole time. */
  readonly listens: boolean
  readonly reading?: Pick<StreamReading, 'outcome' | 'isStored'> | undefined
}

/** A stream, as its writer and its readers saw it. */
export interface StreamRecord {
  readonly name: string
  /** The sender's process. */
  readonly sender: string
  readonly channel: string
  /** Whether the stream began after all faults had ended, and nobody disturbs it. */
  readonly isCalm: boolean
  /** Bytes that the application has passed to `write`. */
  writtenBytes: number
  /** Whether the application has called `end`. */
  isEnded: boolean
  /** The other members of the sender's views, from the call on. */
  readonly views: (readonly string[])[]
  /** Undefined if the sender never saw the stream start. */
  receivers?: readonly string[]
  receipts?: readonly StreamReceipt[]
  /** 'finished', 'aborted' by the application, 'crashed' with its process, or an error code. */
  outcome?: string
  readonly readings: StreamReading[]
}
