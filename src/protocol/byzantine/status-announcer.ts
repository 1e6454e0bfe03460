import type { Endpoint } from '../../base/types.js'
import { isSame } from '../../wire/endpoints.js'
import { RELEASE } from '../../wire/release.js'
import type { ByzantineEpoch } from './epochs/epoch.js'
import { LEVEL } from './epochs/upgrade.js'
import type { ByzantineFrame, ByzantineStatus } from './messages.js'
import { signStatus } from './peers.js'
import type { CheckpointKeeper } from './storage/checkpoint-keeper.js'
import type { Ledger } from './storage/ledger.js'
import type { PacketWriter } from './transport/packets.js'

const STATUS_MS = 250
/** News is announced sooner, but at most this often. */
const STATUS_MS_MIN = 10

/** What a status says about the process that signs it. */
export interface AnnouncedProcess {
  readonly self: { readonly name: string; readonly endpoint: Endpoint }
  readonly session: string
  readonly receiveBufferBytes: number
  isStalled(): boolean
  isClosed(): boolean
}

/** Composes, signs and times this member's status. The status is its heartbeat, and binds its name to its endpoint. */
export class StatusAnnouncer {
  /** When the next multicast is due. */
  deadlineMs: number
  readonly #own: AnnouncedProcess
  readonly #ledger: Ledger
  readonly #checkpoints: CheckpointKeeper
  readonly #writer: PacketWriter
  #sentMs = Number.NEGATIVE_INFINITY

  constructor(
    own: AnnouncedProcess,
    ledger: Ledger,
    checkpoints: CheckpointKeeper,
    writer: PacketWriter,
    nowMs: number,
  ) {
    this.#own = own
    this.#ledger = ledger
    this.#checkpoints = checkpoints
    this.#writer = writer
    this.deadlineMs = nowMs
  }

  /** The others should hear this member's status soon. */
  onNews(nowMs: number): void {
    this.deadlineMs = Math.max(nowMs, this.#sentMs + STATUS_MS_MIN)
  }

  multicast(epoch: ByzantineEpoch, nowMs: number): void {
    epoch.send(null, this.#compose(epoch, nowMs))
    this.#sentMs = nowMs
    this.deadlineMs = nowMs + (epoch.setup.journal?.isEndingEpoch ? STATUS_MS_MIN : STATUS_MS)
  }

  /** Sends the status to one process. With the option `peers`, this member's multicasts may not reach it. */
  answer(to: Endpoint, epoch: ByzantineEpoch, nowMs: number): void {
    this.#writer.frame(to, this.#compose(epoch, nowMs))
  }

  /** Whether a status with this member's key comes from another process, and not from this one. */
  isRival({ session }: ByzantineStatus, from: Endpoint): boolean {
    return session !== this.#own.session && !isSame(from, this.#own.self.endpoint)
  }

  #compose(epoch: ByzantineEpoch, nowMs: number): ByzantineFrame {
    const { self, session, receiveBufferBytes } = this.#own
    const { roster, signatures, upgrade, journal } = epoch.setup
    const { position, height, oldest, checkpoints, opening } = this.#ledger
    const { isStandingBy } = epoch.admission
    const status = {
      ...self.endpoint,
      roster: roster.digest,
      session,
      receiveBufferBytes,
      lineage: position.lineage,
      height,
      oldest,
      bootstrapSessions: epoch.peers.all.flatMap(({ bootstrapSession }) => bootstrapSession ?? []),
      checkpoints: journal?.isEndingEpoch ? [] : checkpoints,
      opening: journal?.isEndingEpoch || !epoch.agreement.isOpen ? undefined : opening,
      convicted: epoch.faults.convicted,
      isVoter: epoch.isVoting,
      isStalled: this.#own.isStalled(),
      packetBytes: this.#writer.packetBytes,
      // Nobody reads it, but stored backups have signed statuses with this field.
      reportsArrivals: true,
      fillsLink: epoch.transmitter.fillsLink,
      level: LEVEL,
      release: RELEASE,
      graphLevelSignature: upgrade.announce(isStandingBy, nowMs),
      isStandingBy,
      incumbents: epoch.peers.incumbents,
      hasLeft: this.#own.isClosed() || epoch.handover.isRetired,
      epoch: roster.epoch.number > 0 ? roster.epoch : undefined,
    }
    const signed = signStatus(self.name, status, signatures)
    this.#checkpoints.collectProofs(signed, status, roster)
    return { status: signed }
  }
}
