import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, forEachSubject, judge } from '../../cluster/checker.js'
import type { StreamRecord } from './history.js'

const areSame = (a: readonly string[], b: readonly string[]): boolean => a.join() === b.join()

const subjectsOf = (history: readonly StreamRecord[]): readonly StreamRecord[] => history
const findingOf = ({ sender, name }: StreamRecord, what: string): Finding => ({
  process: sender,
  what: `${name} ${what}`,
})

export const STREAM_CHECKERS = forEachSubject(subjectsOf, findingOf, {
  /**
   * A reader gets a prefix of what was written, with the right sender and channel, and ends normally only after all of
   * it.
   */
  *'stream-integrity'({ sender, channel, writtenBytes, isEnded, readings }) {
    for (const reading of readings) {
      const { member, bytes } = reading
      if (!reading.isIntact || bytes > writtenBytes) yield `gave ${member} bytes that it has not written`
      if (reading.from !== sender || reading.channel !== channel)
        yield `appeared at ${member} as one of ${reading.from} on "${reading.channel}"`
      if (reading.outcome === 'ended' && !(isEnded && bytes === writtenBytes))
        yield `ended normally at ${member} after ${bytes} bytes, although it is truncated`
    }
  },

  /** A stream goes to the other members of one view, at most once to each. */
  *'stream-audience'({ views, receivers, readings }) {
    if (receivers !== undefined && !views.some(others => areSame(others, receivers)))
      yield `went to ${receivers.join(' ')}, which are not the other members of a view`
    const members = readings.map(({ member }) => member)
    if (new Set(members).size < members.length) yield 'reached a member twice'
    for (const member of members)
      if (receivers?.includes(member) === false) yield `reached ${member}, which is no receiver`
  },

  /** When a writer finishes, each remaining receiver has read everything or given up, and `receivers` says which. */
  *'stream-completion'({ receipts = [] }) {
    for (const { member, state, hasRemained, listens, reading } of receipts) {
      const hasAll = reading?.outcome === 'ended' && reading.isStored
      const hasGivenUp = reading === undefined ? !listens : ![undefined, 'ended', 'crashed'].includes(reading.outcome)
      if (state === 'done' && !hasAll) yield `says that ${member} has read it all`
      if (hasRemained && !hasAll && !hasGivenUp) yield `finished while ${member} was still reading`
      if (hasRemained && hasAll && state !== 'done') yield `says that ${member} is '${state}', which has read it all`
    }
  },

  /**
   * A writer fails if a receiver has failed or left, and otherwise finishes. A receiver that left before it read
   * anything does not count if another one has the data.
   */
  *'stream-outcome'({ outcome, receipts }) {
    if (receipts === undefined) return
    const isStored = receipts.some(({ state }) => state === 'done')
    const lacking = receipts.find(
      ({ state, bytesRead }) => state === 'failed' || (state === 'left' && (bytesRead > 0 || !isStored)),
    )
    if (outcome === 'finished' && lacking) yield `finished although ${lacking.member} has ${lacking.state}`
    if (outcome === 'ERR_TUTTI_STREAM' && !lacking) yield 'failed although no receiver lacks it'
  },

  /** A writer is at most one window ahead of a reader's buffer. */
  *'stream-memory'({ readings }) {
    for (const { member, leadBytesMax, leadBytesAllowed } of readings)
      if (leadBytesMax > leadBytesAllowed) yield `was ${leadBytesMax} bytes ahead of ${member}`
  },

  /** Every writer and reader settles. Once the faults have ended, streams finish. */
  *'stream-termination'({ outcome, isCalm, readings, receipts = [] }) {
    if (outcome === undefined) yield 'still waits'
    else if (isCalm && outcome !== 'finished') yield `has the outcome ${outcome} in a healthy group`
    for (const { member, outcome } of readings) if (outcome === undefined) yield `has not ended or failed at ${member}`
    for (const { member, state, listens } of receipts)
      if (isCalm && state !== (listens ? 'done' : 'discarded')) yield `is '${state}' at ${member} in a healthy group`
  },
})

export const checkStreams = (history: readonly StreamRecord[]): Violation[] =>
  judge(STREAM_CHECKERS, history).violations
