// An `apply` that reads the clock or draws random numbers gives each member another copy. So the members that have had
// a state from its start compare their digests after change 1, 2, 4, 8 and so on, for as long as the state is small.
// A state that exists already is left alone, because an error at all of its holders could lose it.
//
// A digest is filed under the *history* that has led to it: a hash of the state's name, and of the index and the sender
// of each change. Equal histories must give equal digests, whatever has happened to the views. Members that have
// applied unsafe changes in different orders have different histories, and so has a state that was created again.
//
// No write waits for this, and no log keeps it. Digests are collected, and multicast in FIFO order. A member does not
// repeat a digest that it has heard, so usually only the most senior holder sends.

import { attempt, TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { CHECKED_STATES, hasFeature } from '../../wire/features.js'
import type { Machine } from '../machines/contract.js'
import { SequenceHash, summarizeGraph } from '../msgpack/graph-summary.js'
import { pack } from '../msgpack/index.js'
import { CustomMachine } from './custom-machine.js'
import type { EncodedChange } from './machine.js'
import type { HistoryDigest, ToAll } from './messages.js'

/** The most senior member collects its digests for this long. Each further rank waits a little longer. */
const COLLECT_MS = 500
const STAGGER_MS = 100
const STAGGERED_RANKS_MAX = 8
/** Beyond this many, the oldest digest is forgotten, and so not compared. */
const DIGESTS_MAX = 4_096
/** Upper bounds for a packed `HistoryDigest`, and for the rest of its message. */
const DIGEST_BYTES = 19
const ENVELOPE_BYTES = 16

/** A copy that has applied every change of its state. */
export interface ComparedCopy {
  readonly name: string
  readonly history: SequenceHash
  changes: number
  /** The number of changes after which the next digest is due. Infinite once the comparison has ended. */
  dueAt: number
  hasDiffered: boolean
}

interface OwnDigest {
  readonly digest: number
  readonly copy: ComparedCopy
  readonly changes: number
}

/** Another member's digest of a history that this member has not reached yet, and may never reach. */
interface HeardDigest {
  readonly digest: number
  readonly from: string
}

/** Compares this member's copies of new custom states with those of the other members. */
export class CopyComparison {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #isShared: (name: string) => boolean
  /** By history, from the oldest to the newest. */
  readonly #digests = new Map<number, OwnDigest | HeardDigest>()
  /** By history. */
  #unsent = new Map<number, number>()
  #isScheduled = false

  /** @param isShared  whether another member may have that state open */
  constructor(channel: ServiceChannel, context: MemberContext, isShared: (name: string) => boolean) {
    this.#channel = channel
    this.#context = context
    this.#isShared = isShared
  }

  /** For a copy of a state that has had no change. Returns undefined unless tutti encodes the state. */
  begin(machine: Machine): ComparedCopy | undefined {
    if (!(machine instanceof CustomMachine) || !machine.isPacked) return undefined
    return { name: machine.name, history: new SequenceHash(machine.name), changes: 0, dueAt: 1, hasDiffered: false }
  }

  /** The copy has applied a change, and no listener has seen the result yet. */
  onChange(copy: ComparedCopy, state: unknown, { origin, view }: EncodedChange): void {
    if (copy.dueAt === Number.POSITIVE_INFINITY) return
    copy.history.addPrimitive(origin.index)
    copy.history.addPrimitive(origin.from.incarnation)
    if (++copy.changes < copy.dueAt) return
    const isWanted = hasFeature(view, CHECKED_STATES) && this.#isShared(copy.name)
    const digest = isWanted ? cheapDigestOf(state) : undefined
    copy.dueAt = digest === undefined ? Number.POSITIVE_INFINITY : 2 * copy.changes
    if (digest === undefined) return
    // Indexes begin again in another lineage, but tokens do not.
    copy.history.addPrimitive(origin.token)
    this.#add(copy.history.result, { digest, copy, changes: copy.changes })
  }

  onDigests(from: Member, digests: readonly HistoryDigest[]): void {
    for (const [history, digest] of digests) {
      const known = this.#digests.get(history)
      if (known === undefined) this.#remember(history, { digest, from: from.name })
      else if (known.digest === digest) this.#unsent.delete(history)
      else if ('copy' in known) this.#report(known, from.name)
    }
  }

  /** Sends the collected digests. */
  flush(): void {
    if (this.#unsent.size === 0) return
    const digests = [...this.#unsent]
    this.#unsent = new Map()
    const view = this.#context.latestView
    if (view === null || !hasFeature(view, CHECKED_STATES)) return
    const countMax = Math.max(1, Math.floor((this.#channel.payloadBytesMax - ENVELOPE_BYTES) / DIGEST_BYTES))
    for (let at = 0; at < digests.length; at += countMax) {
      const message = pack(['compare', digests.slice(at, at + countMax)] satisfies ToAll)
      this.#channel.multicastFifo(message, CONTROL).catch(this.#context.onSendError)
    }
  }

  #add(history: number, own: OwnDigest): void {
    const heard = this.#digests.get(history)
    this.#remember(history, own)
    if (heard?.digest === own.digest) return
    if (heard !== undefined && 'from' in heard) this.#report(own, heard.from)
    this.#unsent.set(history, own.digest)
    if (this.#isScheduled) return
    this.#isScheduled = true
    const { driver, rank } = this.#context
    driver.after(COLLECT_MS + STAGGER_MS * Math.min(rank, STAGGERED_RANKS_MAX), () => {
      this.#isScheduled = false
      this.flush()
    })
  }

  #remember(history: number, digest: OwnDigest | HeardDigest): void {
    this.#digests.set(history, digest)
    if (this.#digests.size > DIGESTS_MAX) this.#digests.delete(this.#digests.keys().next().value!)
  }

  #report({ copy, changes }: OwnDigest, other: string): void {
    if (copy.hasDiffered) return
    copy.hasDiffered = true
    copy.dueAt = Number.POSITIVE_INFINITY
    const problem = `replicated state ${copy.name}: after change ${changes}, the copies of this member and of ${other} differ`
    const remedy =
      '`initial` and `apply` must give the same result at every member, and only `apply` may modify the state. ' +
      'Let the sender put times and random values into the change'
    this.#context.reporter.onListenerError(new TuttiError('ERR_TUTTI_LISTENER', `${problem}. ${remedy}`))
  }
}

/** Undefined if it takes more than one slice. Also if the state is not data, which its snapshots report. */
function cheapDigestOf(state: unknown): number | undefined {
  const step = attempt(() => summarizeGraph(state, true).next())
  return step?.done ? step.value : undefined
}
