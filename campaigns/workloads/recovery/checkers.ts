import type { Violation } from '../../../src/sim/checkers/index.js'
import { type Finding, forEachSubject, judge } from '../../cluster/checker.js'

/** A message that an application has received. */
export interface ReceivedLine {
  readonly index: number
  readonly from: string
  readonly text: string
}

/** The state of one application. */
export interface Holding {
  readonly name: string
  readonly lines: readonly ReceivedLine[]
  /** The entries of its replicated map, in their order. */
  readonly entries: readonly (readonly [key: string, value: number])[]
}

/** The members of one view after all messages have arrived, and the promises that senders have had so far. */
export interface RecoveryOutcome {
  readonly members: readonly Holding[]
  /** The sender of each message, by its text. */
  readonly sent: ReadonlyMap<string, string>
  /**
   * The index of each confirmed message at the time of its confirmation, by its text. Undefined if the sender had not
   * received it.
   */
  readonly confirmed: ReadonlyMap<string, number | undefined>
  /** Keys of confirmed changes of the map. */
  readonly written: readonly string[]
  /** Whether the indexes may have gaps, because the changes of a map have indexes too. */
  readonly hasGaps: boolean
}

const subjectsOf = (outcome: RecoveryOutcome): readonly Holding[] => outcome.members
const findingOf = ({ name }: Holding, what: string): Finding => ({ process: name, what })

export const RECOVERY_CHECKERS = forEachSubject(subjectsOf, findingOf, {
  /** Every member has every confirmed durable message and map write. */
  *durability({ lines, entries }, { confirmed, written }) {
    const kept = new Set([...lines.map(({ text }) => text), ...entries.map(([key]) => key)])
    const lost = [...confirmed.keys(), ...written].find(text => !kept.has(text))
    if (lost) yield `lacks "${lost}"`
  },

  /** Each message appears once, in order, with its original sender and index. */
  *replay({ lines }, { sent, confirmed, hasGaps }) {
    const seen = new Set<string>()
    let last = 0
    for (const { index, from, text } of lines) {
      if (index <= last || (index > last + 1 && !hasGaps)) return yield `has the index ${index} after ${last}`
      if (seen.has(text)) return yield `has "${text}" twice`
      if (sent.get(text) !== from) return yield `has "${text}" from ${from}, which has not sent it`
      if ((confirmed.get(text) ?? index) !== index) return yield `has "${text}" under another index than before`
      seen.add(text)
      last = index
    }
  },

  /** No member keeps a message that the others have lost. */
  *'no-orphans'({ lines }, { members }) {
    const histories = members.map(member => new Set(member.lines.map(({ text }) => text)))
    const orphan = lines.find(({ text }) => !histories.every(history => history.has(text)))
    if (orphan) yield `has "${orphan.text}", which others lack`
  },

  /** Members at the same index have the same state. */
  *'equal-states'(member, { members }) {
    const indexOf = ({ lines }: Holding) => lines.at(-1)?.index
    const stateOf = ({ lines, entries }: Holding) => JSON.stringify([lines, entries])
    const first = members.find(other => indexOf(other) === indexOf(member))!
    if (stateOf(first) !== stateOf(member)) yield `has another state than ${first.name}`
  },
})

export const checkRecovery = (outcome: RecoveryOutcome): Violation[] => judge(RECOVERY_CHECKERS, outcome).violations
