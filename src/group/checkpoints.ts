import { TuttiError } from '../errors.js'
import { lastState, type SavedStates, stateChunks, withHeader } from '../log/checkpoint-state.js'
import { lastIndexIn } from '../log/standing.js'
import type { SnapshotSource } from '../services/snapshot-source.js'
import { fromHex } from '../wire/bytes.js'
import type { tutti } from '../wire/generated/control.js'
import { encodeView } from '../wire/view-codec.js'
import type { Journal } from './journal.js'
import { type GroupState, partsOf, type Snapshot } from './state-transfer.js'

/** A state of the application that is not that after the last message it has received. */
export interface Checkpoint {
  readonly data: Snapshot
  /** Index of the last message that is part of it. */
  readonly index: number
}

export interface CheckpointHost {
  /** Index of the last message that the application's state can contain now. */
  position(): number
  /** Whether that state may contain messages that the group has lost, or is being replaced. */
  isUnsettled(): boolean
  replicas(): SnapshotSource
}

/** Writes the application's state, and the replicated states, to the log. */
export class Checkpoints {
  /** Incarnations of the joiners to which this member sends its log. Meanwhile no part of it may go. */
  readonly receivers = new Set<string>()
  readonly #journal: Journal
  readonly #state: GroupState | undefined
  readonly #host: CheckpointHost
  #idle: Promise<unknown> = Promise.resolve()

  constructor(journal: Journal, state: GroupState | undefined, host: CheckpointHost) {
    this.#journal = journal
    this.#state = state
    this.#host = host
  }

  /** Resolves when the checkpoints so far are written, or have failed. */
  get idle(): Promise<unknown> {
    return this.#idle
  }

  /** Resolves with the index of the newest checkpoint on disk. @param given  Default: the result of `state.snapshot` */
  async save(given?: Checkpoint): Promise<{ readonly index: number }> {
    const { port, standing, isIncomplete } = this.#journal
    const isStateless = given === undefined && this.#state === undefined
    // A checkpoint without the application's state would take its messages away.
    if (isStateless && standing.hasMessages) throw needsState()
    if (isIncomplete || this.#host.isUnsettled())
      return this.#inTurn(async () => ({ index: (await lastState(port, standing))?.states.index ?? 0 }))
    if (given !== undefined) checkIndex(given.index, standing.index)
    const index = given?.index ?? (isStateless ? standing.index : this.#host.position())
    const data = Promise.resolve(given?.data ?? this.#state?.snapshot())
    // The promise may reject while an earlier checkpoint is written.
    data.catch(() => {})
    return this.#inTurn(async () => ({ index: await this.#write(index, await data) }))
  }

  /** Writes the states of another member, which replace all records of this log. */
  receive(states: SavedStates, chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { port, standing, last } = this.#journal
    return this.#inTurn(async () => {
      await port.save(last, withHeader(this.#headerOf(states, last), chunks))
      standing.saved = lastIndexIn(states)
      standing.from = states.index - states.lag
    })
  }

  #inTurn<T>(act: () => Promise<T>): Promise<T> {
    const done = this.#idle.then(act)
    this.#idle = done.catch(() => {})
    return done
  }

  /** Returns the index of the newest checkpoint. @param data  undefined: the application has no state */
  async #write(index: number, data: Snapshot | undefined): Promise<number> {
    const { port, standing } = this.#journal
    if (standing.last === undefined) throw new TuttiError('ERR_TUTTI_LOG', 'the log has no view yet')
    const before = await lastState(port, standing)
    const stateless = data === undefined
    if (stateless && before?.states.stateless === false) throw needsState()
    if (before !== undefined && before.states.index > index) return before.states.index
    const upTo = Math.max(this.#journal.recordOf(index), before?.number ?? 0)
    // The new file would replace one that a joiner is reading.
    if (upTo === before?.number && (this.receivers.size > 0 || this.#journal.isRetained)) return before.states.index
    const { snapshots, pinning } = await this.#host.replicas().collect()
    const replicas = snapshots.map(replica => ({ ...replica, chunks: partsOf(replica.chunks) }))
    const from = before === undefined ? 0 : before.states.index - before.states.lag
    const states = { index, replicas, stateless, lag: pinning.length === 0 ? 0 : index - from }
    standing.saved = Math.max(standing.saved, lastIndexIn(states))
    await port.save(upTo, withHeader(this.#headerOf(states, upTo), stateChunks(replicas, partsOf(data ?? []))))
    // The log since the checkpoint before stays, because other members may lack these messages.
    if (before?.states.lag === 0 && this.receivers.size === 0 && !this.#journal.isRetained) {
      standing.from = from
      port.release(before.number)
    }
    return index
  }

  /** The knowledge of this member, as far as the log may lose it with its records up to number `upTo`. */
  #headerOf(states: SavedStates, upTo: number): tutti.CheckpointHeader.$Properties {
    const { views, promised, vote, lives } = this.#journal.standing
    const last = views.findLast(({ number, index }) => number <= upTo && index <= states.index - states.lag)
    return {
      ...states,
      view: last && { view: encodeView(last.view), index: last.index },
      vote: { promised, ballot: vote?.ballot, next: vote?.value && encodeView(vote.value) },
      lives: [...lives].map(fromHex),
    }
  }
}

function checkIndex(index: number, last: number): void {
  if (Number.isInteger(index) && index >= 0 && index <= last) return
  const wanted = `that of a message that this member has received, from 0 to ${last}`
  throw new TuttiError('ERR_TUTTI_OPTION', `the index of a checkpoint must be ${wanted}, not ${index}`)
}

const needsState = () =>
  new TuttiError('ERR_TUTTI_OPTION', 'checkpoint needs the option `state` of join, or the state as an argument')
