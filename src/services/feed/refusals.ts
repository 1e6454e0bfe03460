import type { Cause, Position } from '../../base/archive.js'
import type { Peer } from '../../wire/view-codec.js'
import type { FeedAnswer } from './messages.js'

/** A server lacks a start, because its history begins later. */
interface TooShort {
  readonly server: Peer
  /** It has the messages after this one. */
  readonly index: number
  readonly cause?: Cause | undefined
  readonly isFetching: boolean
  /** The names of the absent servers that may have more. */
  readonly absent: readonly string[]
}

/** The start is not part of the group's history. */
interface Foreign {
  readonly is: 'foreign'
  /** The last position that both histories have. */
  readonly shared: Position | undefined
}

export type StartRefusal = TooShort | (Foreign & { readonly server: Peer })

export type StartVerdict =
  | Foreign
  | { readonly is: 'gone'; readonly longest: TooShort; readonly servers: readonly string[] }
  /** A server may still get the start, or return with it. */
  | { readonly is: 'open'; readonly absent: readonly string[] }

export function refusalIn(answer: FeedAnswer, server: Peer): StartRefusal | undefined {
  if (answer[0] === 'unknown') return { server, is: 'foreign', shared: undefined }
  if (answer[0] === 'diverged') return { server, is: 'foreign', shared: { tag: answer[1], index: answer[2] } }
  if (answer[0] === 'expired') return { server, index: answer[1], isFetching: false, absent: [] }
  if (answer[0] !== 'lacking') return undefined
  const [, { index, cause, state }, absent] = answer
  return { server, index, cause, isFetching: state === 'fetching', absent }
}

/** @param refusals  of all present servers */
export function verdictOn(refusals: readonly StartRefusal[]): StartVerdict {
  const foreign = refusals.filter(refusal => 'is' in refusal)
  if (foreign.length > 0) return foreign.find(({ shared }) => shared !== undefined) ?? foreign[0]
  const short = refusals as readonly TooShort[]
  const [longest] = short.toSorted((a, b) => a.index - b.index || Number(a.isFetching) - Number(b.isFetching))
  const absent = [...new Set(short.flatMap(({ absent }) => absent))].sort()
  if (longest.isFetching || absent.length > 0) return { is: 'open', absent }
  return { is: 'gone', longest, servers: short.map(({ server }) => server.name).sort() }
}
