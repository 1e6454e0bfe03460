import { Recent } from '../../base/recent.js'
import type { View } from '../../base/types.js'
import { type Dissected, type ProtocolStep, viewKey } from './dissector.js'
import type { KnownFact } from './marks.js'

/** What a member has of one view. Its packets can arrive before the member installs it. */
class ViewHoldings {
  /** By sender: the last packet that is known to exist, and those up to it that have not arrived. */
  readonly streams = new Map<string, { last: number; readonly missing: Set<number> }>()
  /** The messages that have arrived and are not delivered, by their text. */
  readonly waiting = new Recent<string, { readonly sinceMs: number; readonly needs: Dissected['needs'] }>(MESSAGES_MAX)
  /** By sender: how many messages are delivered. */
  readonly clock = new Map<string, number>()
}

const VIEWS_MAX = 4
const ROUNDS_MAX = 16
const MESSAGES_MAX = 256
const LISTED_MAX = 6
const STEP_LABELS = { ballot: 'Ballot', commit: 'Transaction', vote: 'Agreement' } as const

/**
 * What one process knows: it follows from the packets that the process has sent and received, and from its events. The
 * engine needs no hooks for that, and the tests compare the result with what the engine reports.
 */
export class MemberKnowledge {
  readonly #self: string
  readonly #isCausal: boolean
  readonly #holdings = new Recent<string, ViewHoldings>(VIEWS_MAX)
  readonly #delivered = new Recent<string, true>(MESSAGES_MAX)
  /** By protocol: the last step of this member. */
  readonly #steps = new Map<string, ProtocolStep>()
  /** By round and vote: the voters. */
  readonly #votes = new Recent<string, Record<string, Set<string>>>(ROUNDS_MAX)
  #view: View | undefined

  constructor(self: string, isCausal: boolean) {
    this.#self = self
    this.#isCausal = isCausal
  }

  get viewKey(): string {
    return this.#view === undefined ? '' : viewKey(this.#view.lineage, this.#view.id)
  }

  /** @param view  undefined if the member has learnt that it is excluded */
  install(view: View | undefined): void {
    const ballot = this.#steps.get('ballot')
    this.#view = view
    if (ballot !== undefined) this.#steps.set('ballot', { ...ballot, phase: 'finished' })
  }

  /** Takes a packet that this member sends or receives. */
  read(packet: Dissected, from: string, nowMs: number): void {
    const { view = this.viewKey, position, mentions = [], messages = [], needs, step } = packet
    const { streams, waiting } = this.#of(view)
    // Steps before the scene begins are left out, and a vote that arrives after the decision does not count.
    if (step && nowMs >= 0 && view === this.viewKey) this.take(step, step.voter ?? position?.origin ?? from)
    for (const text of messages)
      if (!waiting.has(text) && !this.#delivered.has(text)) waiting.set(text, { sinceMs: nowMs, needs })
    for (const { origin, number } of position ? [position] : mentions) {
      const stream = streams.getOrInsertComputed(origin, () => ({ last: 0, missing: new Set() }))
      while (stream.last < number) stream.missing.add(++stream.last)
      if (position) stream.missing.delete(number)
    }
  }

  take(step: ProtocolStep, by = this.#self): void {
    const { protocol, round, phase, vote, counter = this.#self } = step
    if (by === this.#self && phase !== undefined) this.#steps.set(protocol, step)
    if (vote === undefined || counter !== this.#self) return
    const votes = this.#votes.get(round) ?? {}
    this.#votes.set(round, { ...votes, [vote]: new Set(votes[vote]).add(by) })
  }

  /** Returns when the message arrived, unless it came from a log. */
  deliver(text: string, from: string): number | undefined {
    const { waiting, clock } = this.#of(this.viewKey)
    const sinceMs = waiting.get(text)?.sinceMs
    waiting.delete(text)
    clock.set(from, (clock.get(from) ?? 0) + 1)
    this.#delivered.set(text, true)
    return sinceMs
  }

  /** @param lanes  the order of the members in lists and vectors */
  facts(lanes: readonly string[]): KnownFact[] {
    const names = lanes.filter(lane => this.#view?.members.some(({ name }) => name === lane))
    const { streams, waiting, clock } = this.#of(this.viewKey)
    const vector = (counts: ReadonlyMap<string, number>): string =>
      `[${names.map(name => counts.get(name) ?? 0).join(' ')}]`
    const received = names.flatMap(name => {
      const { last = 0, missing } = streams.get(name) ?? {}
      return last === 0 ? [] : `${name}\u00a0#${last}${missing?.size ? ` (lacks #${[...missing].join(' #')})` : ''}`
    })
    const held = [...waiting].map(([text, { needs }]) => `message ${text}${needs ? `, until ${vector(needs)}` : ''}`)
    return [
      { label: `View ${this.#view?.id ?? ''}`, value: listed(names) },
      { topic: 'data', label: 'Sequence numbers', value: received.join(', ') },
      ...(this.#isCausal ? [{ label: 'Vector clock', value: vector(clock) }] : []),
      { topic: 'data', label: 'Held back', value: held.join(', ') },
      ...(['ballot', 'commit', 'vote'] as const).flatMap(topic => {
        const step = this.#steps.get(topic)
        const votes = Object.entries((step && this.#votes.get(step.round)) ?? {})
        return [
          { topic, label: STEP_LABELS[topic], value: [step?.round, step?.phase].filter(Boolean).join('\n') },
          { topic, label: 'Votes counted', value: votes.map(([vote, by]) => `${vote}: ${listed([...by])}`).join('\n') },
        ]
      }),
    ]
  }

  #of(view: string): ViewHoldings {
    return this.#holdings.getOrInsertComputed(view, () => new ViewHoldings())
  }
}

const listed = (names: readonly string[]): string =>
  names.length > LISTED_MAX ? `${names.length} members` : names.join(', ')
