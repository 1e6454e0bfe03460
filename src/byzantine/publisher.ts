import { type CheckpointTask, Delivery } from '../delivery.js'
import { NOT_REUSED, Slab } from '../slab.js'
import type { Endpoint, Member, View } from '../types.js'
import { type Counters, countDrop } from '../view/counters.js'
import type { EngineConfig } from '../view/environment.js'
import type { Outbox } from '../view/outbox.js'
import { viewEvent } from '../view/published.js'
import { channelTag } from '../wire/channel-tags.js'
import type { AgreedView, Peer } from '../wire/view-codec.js'
import type { ParsedEntry } from './ledger.js'
import { digestOf, type Roster } from './roster.js'

const VIEW = { id: 1, tokenBase: 0 }
const NO_ENDPOINT: Endpoint = Object.freeze({ address: '', port: 0 })
/** No member opens this channel. */
const SETTLED = channelTag('tutti:settled')
/** Memory that a delivery needs besides its messages. */
const DELIVERY_BYTES = 512

/** A block stays in memory as long as any of its deliveries is unread. */
interface HeldBlock {
  readonly bytes: number
  unread: number
}

/** Turns decided batches into the application's events. There is one view, in which a member keeps its incarnation. */
export class Publisher {
  readonly members: readonly Member[]
  /** Null until this member has joined. */
  view: AgreedView | null = null
  unreadBytes = 0
  readonly #config: EngineConfig
  readonly #outbox: Outbox
  readonly #counters: Counters
  readonly #unread = new WeakMap<Delivery, HeldBlock>()

  constructor(
    roster: Roster,
    config: EngineConfig,
    outbox: Outbox,
    counters: Counters,
    endpointOf: (rank: number) => Endpoint | undefined,
  ) {
    const memberOf = (name: string, rank: number): Member => ({
      name,
      incarnation: digestOf(`${roster.digest} ${rank}`).slice(0, 16),
      get endpoint() {
        return endpointOf(rank) ?? NO_ENDPOINT
      },
      voter: true,
    })
    this.members = Object.freeze(roster.names.map((name, rank) => Object.freeze(memberOf(name, rank))))
    this.#config = config
    this.#outbox = outbox
    this.#counters = counters
  }

  /** Emits the view. @param restore  the checkpoint from which the application continues, and its last index */
  begin(lineage: string, restore: Uint8Array | undefined, index: number): void {
    const { members } = this
    const view: View = Object.freeze({ lineage, id: VIEW.id, members, primary: true })
    const joined = this.view === null ? members : []
    this.view = this.#agreed(view)
    if (restore !== undefined) this.checkpoint({ restore }, index)
    const change = { joined, left: [], departures: [], stayed: [], promoted: [], isFounder: false }
    this.#outbox.deliveries.push(viewEvent(view, change, this.view, []))
    this.#outbox.hasView = true
    this.#counters.views++
  }

  /** The member skips to a checkpoint. Its blocks up to the ordinal `decided` are part of it. */
  skip(rank: number, decided: number, restore: Uint8Array, index: number): void {
    const self = this.members[rank]
    this.#counters.exclusions++
    this.#outbox.deliveries.push(
      // It has no messages, and settles the sends in those blocks.
      new Delivery('messages', self, VIEW, 'total', true, undefined, rank, decided, NOT_REUSED, false, 0, SETTLED),
      { type: 'excluded', incarnation: self.incarnation, reason: 'slow' },
    )
    this.begin(this.view!.lineage, restore, index)
  }

  checkpoint(checkpoint: CheckpointTask, index: number): void {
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

  /**
   * @param decided  the ordinal of this member's last decided block
   * @param source  only live messages count as unread: the application cannot read the others before `join` resolves
   */
  deliver(
    { decision, blocks, runs, position }: ParsedEntry,
    decided: number,
    source: 'live' | 'backlog' | 'log',
  ): void {
    const total = runs.flat().reduce((sum, run) => sum + (run?.count ?? 0), 0)
    let index = position.index - total + 1
    this.#counters.messagesIn += total
    for (const [i, { sender }] of decision.batch.claims.entries()) {
      if (runs[i] === null) countDrop(this.#counters, 'message')
      const block = { bytes: blocks[i].length, unread: 0 }
      const slab = new Slab(blocks[i], null)
      for (const { channel, count, spans } of runs[i] ?? []) {
        const delivery = new Delivery(
          'messages',
          this.members[sender],
          VIEW,
          'total',
          true,
          index,
          sender,
          decided,
          slab,
          false,
          spans.length / 3,
          channel,
          source === 'log',
        )
        for (let at = 0; at < spans.length; at += 3) delivery.add(decided, spans[at], spans[at + 1], spans[at + 2])
        index += count
        this.#outbox.deliveries.push(delivery)
        if (source === 'live') this.#hold(delivery, block)
      }
    }
  }

  consume(delivery: Delivery): void {
    const block = this.#unread.get(delivery)
    if (block === undefined) return
    this.unreadBytes -= DELIVERY_BYTES + (--block.unread === 0 ? block.bytes : 0)
    this.#unread.delete(delivery)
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
    return { ...view, ...VIEW, ...rules, ...history, ...settings, tag: 1, members }
  }
}
