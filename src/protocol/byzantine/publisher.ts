import { type CheckpointTask, Delivery, type EpochMembers, type ViewNumbers } from '../../base/delivery.js'
import { NOT_REUSED, Slab } from '../../base/slab.js'
import type { Endpoint, Member, View, ViewEvent } from '../../base/types.js'
import { channelTag, type ReservedChannel } from '../../wire/channel-tags.js'
import type { AgreedView, Peer } from '../../wire/view-codec.js'
import type { EngineConfig } from '../contract/config.js'
import { type Counters, countDrop } from '../contract/counters.js'
import type { Outbox } from '../contract/outbox.js'
import { viewEvent } from '../view/published.js'
import { CHECKS } from './block.js'
import { certifiesLevel } from './epochs/upgrade.js'
import type { CheckpointPosition } from './messages.js'
import { epochOf } from './roster.js'
import type { CheckpointKeeper } from './storage/checkpoint-keeper.js'
import type { Ledger, LedgerCheckpoint, ParsedEntry } from './storage/ledger.js'

const NO_ENDPOINT: Endpoint = Object.freeze({ address: '', port: 0 })
/** No member opens this channel. */
const SETTLED = channelTag('tutti:settled' satisfies ReservedChannel)
/** Memory that a delivery needs besides its messages. */
const DELIVERY_BYTES = 512

/** Only live messages count as unread: the application cannot read the others before `join` resolves. */
type BatchSource = 'live' | 'backlog' | 'replay'

/** A block stays in memory as long as any of its deliveries is unread. */
interface HeldBlock {
  readonly bytes: number
  unread: number
}

/** Turns decided batches into the application's events. Each epoch is one view. */
export class BatchPublisher {
  /** Null until this member has joined. */
  view: AgreedView | null = null
  unreadBytes = 0
  readonly #ledger: Ledger
  readonly #checkpoints: CheckpointKeeper
  readonly #config: EngineConfig
  readonly #outbox: Outbox
  readonly #counters: Counters
  readonly #endpointOf: (member: Pick<Member, 'name' | 'incarnation'>) => Endpoint | undefined
  readonly #unread = new WeakMap<Delivery, HeldBlock>()
  /** The members of the last view. */
  #members: readonly Member[] = []
  #numbers: ViewNumbers = { id: 1, tokenBase: 0 }

  constructor(
    ledger: Ledger,
    checkpoints: CheckpointKeeper,
    config: EngineConfig,
    outbox: Outbox,
    counters: Counters,
    endpointOf: (member: Pick<Member, 'name' | 'incarnation'>) => Endpoint | undefined,
  ) {
    this.#ledger = ledger
    this.#checkpoints = checkpoints
    this.#config = config
    this.#outbox = outbox
    this.#counters = counters
    this.#endpointOf = endpointOf
  }

  /** By rank. A member of the last view is the same object. */
  membersAfter(position: CheckpointPosition): readonly Member[] {
    const endpointOf = this.#endpointOf
    const members = this.#ledger.membersAfter(position).map(
      (member): Member =>
        this.#members.find(({ incarnation }) => incarnation === member.incarnation) ??
        Object.freeze({
          ...member,
          get endpoint() {
            return endpointOf(member) ?? NO_ENDPOINT
          },
          voter: true,
        }),
    )
    return Object.freeze(members)
  }

  /** Emits the view at a position. @param restore  the checkpoint from which the application continues */
  begin(lineage: string, position: CheckpointPosition, restore: Uint8Array | undefined): void {
    const event = this.#enter(lineage, position, false)
    this.#pushTask({ restore, epoch: this.#epochAfter(position) }, position.index)
    this.#outbox.deliveries.push(event)
  }

  /** The member skips to a checkpoint. Its blocks up to the ordinal `decided` are part of it. */
  skip(incarnation: string, decided: number, { position, state }: LedgerCheckpoint): void {
    const rank = this.#members.findIndex(member => member.incarnation === incarnation)
    const [self, view] = [this.#members[rank], this.#numbers]
    const empty = { first: decided, slab: NOT_REUSED, packetsMax: 0, channel: SETTLED }
    this.#counters.exclusions++
    this.#outbox.deliveries.push(
      // This delivery has no messages. It only settles the sends in those blocks.
      new Delivery({ type: 'messages', from: self, view, order: 'total', safe: true, rank, ...empty }),
      { type: 'excluded', incarnation, reason: 'slow' },
    )
    this.begin(position.lineage, position, state)
  }

  /**
   * Emits the messages of a batch. The view of the next epoch and a checkpoint follow them, where those are due.
   * @param decided  the ordinal of this member's last decided block
   */
  publish(entry: ParsedEntry, decided: number, source: BatchSource): void {
    const { decision, position } = entry
    const opensEpoch = decision.batch.succession !== undefined
    this.#deliver(entry, decided, source)
    if (opensEpoch) this.#succeed(position)
    if (position.weight > 0) return
    this.#pushTask(this.#checkpoints.taskAt(position, opensEpoch), position.index)
  }

  consume(delivery: Delivery): void {
    const block = this.#unread.get(delivery)
    if (block === undefined) return
    this.unreadBytes -= DELIVERY_BYTES + (--block.unread === 0 ? block.bytes : 0)
    this.#unread.delete(delivery)
  }

  #deliver({ decision, blocks, runs, position }: ParsedEntry, decided: number, source: BatchSource): void {
    const total = runs.flat().reduce((sum, run) => sum + (run?.count ?? 0), 0)
    let index = position.index - total + 1
    for (const [i, { sender }] of decision.batch.claims.entries()) {
      if (runs[i] === null) countDrop(this.#counters, 'message')
      const block = { bytes: blocks[i].length, unread: 0 }
      const slab = new Slab(blocks[i], null)
      for (const { channel, check, count, spans } of runs[i] ?? []) {
        if (channel !== CHECKS) this.#counters.messagesIn += count
        const delivery = new Delivery({
          type: 'messages',
          from: this.#members[sender],
          view: this.#numbers,
          order: 'total',
          safe: true,
          index,
          rank: sender,
          first: decided,
          slab,
          packetsMax: spans.length / 3,
          channel,
          check,
          replay: source === 'replay',
        })
        for (let at = 0; at < spans.length; at += 3) delivery.add(decided, spans[at], spans[at + 1], spans[at + 2])
        index += count
        this.#outbox.deliveries.push(delivery)
        if (source === 'live') this.#hold(delivery, block)
      }
    }
  }

  /** Emits the view of the epoch that begins at that position. */
  #succeed(position: CheckpointPosition): void {
    const before = this.#members
    this.#outbox.deliveries.push(this.#enter(position.lineage, position, true))
    this.#pushTask({ before, after: this.#epochAfter(position) }, position.index)
  }

  #pushTask(checkpoint: CheckpointTask, index: number): void {
    const view = this.view!
    this.#outbox.deliveries.push({
      type: 'state',
      view,
      provider: null,
      receivers: [],
      index,
      isFirst: false,
      checkpoint,
    })
  }

  /** @param isSeamless  this member has delivered all of the last view */
  #enter(lineage: string, position: CheckpointPosition, isSeamless: boolean): ViewEvent {
    const [before, members] = [this.#members, this.membersAfter(position)]
    this.#members = members
    this.#numbers = { id: epochOf(position).number + 1, tokenBase: 0 }
    const view: View = Object.freeze({ lineage, id: this.#numbers.id, members, primary: true })
    this.view = this.#agreed(view)
    const joined = members.filter(member => !before.includes(member))
    const left = before.filter(member => !members.includes(member))
    const departures = left.map(member => ({ member, reason: 'removed' as const }))
    const stayed = isSeamless ? members.filter(member => before.includes(member)) : []
    this.#outbox.onView()
    this.#counters.views++
    return viewEvent(view, { joined, left, departures, stayed, promoted: [], isFounder: false }, this.view, [])
  }

  #epochAfter(position: CheckpointPosition): EpochMembers {
    const roster = this.#ledger.rosterAfter(position)
    return { members: this.#members, certifies: (level, certificate) => certifiesLevel(roster, level, certificate) }
  }

  #hold(delivery: Delivery, block: HeldBlock): void {
    this.#unread.set(delivery, block)
    this.unreadBytes += DELIVERY_BYTES + (block.unread++ === 0 ? block.bytes : 0)
  }

  #agreed(view: View): AgreedView {
    const { rules, checkBodies, messageBytesMax, packetBytes, receiveBufferBytes, hasLog } = this.#config
    const members = view.members.map(
      (member): Peer => ({ ...member, receiveBufferBytes, packetBytes, state: 'none', provider: null, hasLog }),
    )
    const history = { origin: view.lineage, forks: 0, era: 0, replaced: [] }
    const settings = { checkBodies, messageBytesMax, packetBytes, features: 0, quorumMin: 1, expect: 0 }
    return { ...view, ...this.#numbers, ...rules, ...history, ...settings, tag: 1, members, isByzantine: true }
  }
}
