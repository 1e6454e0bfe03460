import type { tutti } from '../../../wire/generated/control.js'
import { serial } from '../../../wire/seqno.js'
import type { ClosableStreams } from '../effects.js'

/** The part of a promise that says which packets its sender holds. */
type Held = Pick<tutti.Promise.$Properties, 'origins' | 'received'>
type Streams = Pick<ClosableStreams, 'topology' | 'stableOf'>

/** In a view with followers, a promise leaves out the streams of which its sender holds only stable packets. */
export function encodeHeld(received: number[], streams: Streams): Held {
  if (!streams.topology.hasFollowers) return { received }
  const origins = [...received.keys()].filter(rank => received[rank] !== streams.stableOf(rank))
  return { origins, received: origins.map(rank => received[rank]) }
}

/**
 * By rank: the last packet that the sender of a promise holds; undefined if the promise is malformed. For a stream that
 * is left out this is a lower bound, and the proposer itself holds the rest.
 */
export function decodeHeld({ origins, received }: Held, streams: Streams): number[] | undefined {
  const { size, hasFollowers } = streams.topology
  if (!hasFollowers) return received?.length === size ? received.map(serial) : undefined
  if (!origins || origins.length !== received?.length || origins.some(rank => rank >= size)) return undefined
  const held: number[] = new Array(size)
  for (let rank = 0; rank < size; rank++) held[rank] = streams.stableOf(rank)
  for (const [i, rank] of origins.entries()) held[rank] = serial(received[i])
  return held
}
