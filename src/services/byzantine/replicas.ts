import { abortable, checkSignal } from '../../async.js'
import type { Roster } from '../../byzantine/roster.js'
import type { Upgrade } from '../../byzantine/upgrade.js'
import type { Delivery } from '../../delivery.js'
import { TuttiError } from '../../errors.js'
import { untrusted } from '../../runtime/byzantine-options.js'
import type { MemberContext } from '../../runtime/context.js'
import { checkFlag } from '../../runtime/options.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { IN_ORDER, WRITE } from '../../runtime/traffic.js'
import type { Member } from '../../types.js'
import { isGone } from '../chunks.js'
import { pack } from '../msgpack/index.js'
import { TABLES } from '../replica/built-in.js'
import type { Machine } from '../replica/machine.js'
import { checkReplicaOptions } from '../replica/open-state.js'
import type { ChangeOptions, ReplicaOptions } from '../replica/options.js'
import type { Replica } from '../replica/replica.js'
import { type Candidate, encodeChange, LocalCopy } from './local-copy.js'
import { STATE_MESSAGE, type StateMessage, StateTable, type StoredState } from './state-table.js'

export const BYZANTINE_STATES_CHANNEL = 'tutti:byzantine-states'

const PART_BYTES_MAX = 49_152
/** The name of a state, and the other fields of a part. */
const ENVELOPE_BYTES = 320
/** Each attester gives those before it this long to publish the snapshot. */
const PUBLISH_MS = 250

/** The replicated states of a member of a Byzantine group. */
export class ByzantineReplicas {
  readonly table: StateTable
  readonly channel: ServiceChannel
  readonly #context: MemberContext
  readonly #upgrade: Upgrade
  #rank: number
  /** Of the table's place in the total order; undefined: those of the first view. */
  #members: readonly Member[] | undefined
  readonly #open = new Map<string, LocalCopy>()
  /** By id: whether this member's change was accepted; undefined: it has not been delivered. */
  readonly #writes = new Map<number, boolean | undefined>()
  /** Only the first certificate of a block is verified, or a faulty member could send thousands. */
  readonly #judgedBlocks = new WeakSet<Uint8Array>()
  #hasProposedUpgrade = false
  #lastId = 0

  constructor(channel: ServiceChannel, context: MemberContext, roster: Roster, upgrade: Upgrade) {
    this.table = new StateTable(roster)
    this.channel = channel
    this.#context = context
    this.#upgrade = upgrade
    this.#rank = roster.names.indexOf(context.options.name)
  }

  /** See `Group.replicate`. */
  async open<State, Change>(name: string, options: ReplicaOptions<State, Change>): Promise<Replica<State, Change>> {
    const { lifecycle, reporter } = this.#context
    checkReplicaOptions(name, options)
    lifecycle.check(options.signal)
    if (TABLES.includes(name)) throw untrusted('a lock, a leader or runOnce')
    if (this.#open.has(name)) throw new TuttiError('ERR_TUTTI_OPTION', `this member replicates ${name} already`)
    const copy: LocalCopy = new LocalCopy(name, options as Machine, sender => this.#senderOf(sender), reporter, {
      send: (change, changeOptions) => this.#write(copy, change, changeOptions),
      close: () => void (this.#open.get(name) === copy && this.#open.delete(name)),
    })
    copy.load(this.table.get(name))
    this.#open.set(name, copy)
    this.#update(name)
    return copy.replica as Replica<State, Change>
  }

  receive(delivery: Delivery): void {
    let index = delivery.index!
    delivery.forEach((bytes, offset, length) => {
      const message = STATE_MESSAGE.read(bytes.subarray(offset, offset + length))
      if (message === null) this.channel.countMalformed()
      else if (message[0] === 'upgrade') this.#takeUpgrade(message[1], bytes)
      else this.#take(message, delivery.rank, index)
      index++
    })
    this.channel.consume(delivery)
    this.#proposeUpgrade()
  }

  /** Continues from the table of a checkpoint. */
  restore(encoded: Uint8Array, members: readonly Member[]): void {
    this.#enter(members)
    this.table.restore(encoded)
    for (const [name, copy] of [...this.#open]) {
      try {
        copy.load(this.table.get(name))
        this.#update(name)
      } catch (error) {
        this.#open.delete(name)
        this.#context.reporter.alert(error as TuttiError)
      }
    }
  }

  /** A new epoch begins. Its members attest the snapshots that are due. */
  succeed(before: readonly Member[], after: readonly Member[]): void {
    this.#enter(after)
    this.table.succeed(before, after)
    for (const [name, { candidate }] of this.#open) {
      if (candidate !== undefined) candidate.stage = 'new'
      this.#update(name)
    }
  }

  #enter(members: readonly Member[]): void {
    this.#members = members
    this.#rank = members.findIndex(({ name }) => name === this.#context.options.name)
  }

  #senderOf(sender: number): Member {
    return (this.#members ?? this.#context.view!.members)[sender] ?? this.table.formerSender(sender)
  }

  /** The new rules concern only the table, so a group that uses no states never starts them. */
  #proposeUpgrade(): void {
    if (this.table.isUpgraded || this.#hasProposedUpgrade || !this.#context.lifecycle.hasJoined) return
    const { certificate } = this.#upgrade
    if (certificate === undefined || certificate.length + ENVELOPE_BYTES > this.channel.payloadBytesMax) return
    this.#hasProposedUpgrade = true
    this.#send(['upgrade', certificate])
  }

  #takeUpgrade(certificate: Uint8Array, block: Uint8Array): void {
    if (this.table.isUpgraded || this.#judgedBlocks.has(block)) return
    this.#judgedBlocks.add(block)
    if (this.#upgrade.certifies(certificate)) this.table.upgrade()
    else this.channel.countMalformed()
  }

  #take(message: Exclude<StateMessage, readonly ['upgrade', Uint8Array]>, sender: number, index: number): void {
    const [kind, name] = message
    if (kind === 'attest') this.table.attest(name, sender, message[2], message[3], message[4])
    else if (kind === 'part') this.table.part(name, sender, message[2], message[3], message[4])
    else {
      const isAccepted = this.table.change(name, sender, index, message[3])
      if (sender === this.#rank && this.#writes.has(message[2])) this.#writes.set(message[2], isAccepted)
    }
    this.#update(name)
    for (const swept of this.table.takeSwept()) this.#update(swept)
  }

  async #write(copy: LocalCopy, change: unknown, { safe = true, signal }: ChangeOptions): Promise<void> {
    const { name } = copy.replica
    checkFlag('safe', safe)
    checkSignal(signal)
    this.#context.lifecycle.check(signal)
    if (this.#open.get(name) !== copy)
      throw new TuttiError('ERR_TUTTI_LEFT', `this member has closed the replicated state ${name}`)
    const id = ++this.#lastId
    const message = pack(['change', name, id, encodeChange(change)] satisfies StateMessage)
    this.#writes.set(id, undefined)
    try {
      await abortable(this.channel.multicast(message, { safe: true, signal, traffic: WRITE }), signal)
      const isAccepted = this.#writes.get(id)
      if (isAccepted === undefined)
        throw new TuttiError(
          'ERR_TUTTI_FATE_UNKNOWN',
          `this member fell behind while it changed ${name}: read the state`,
        )
      if (!isAccepted) throw overflow(name, this.table.faultsMax + 1)
    } finally {
      this.#writes.delete(id)
    }
  }

  #update(name: string): void {
    const copy = this.#open.get(name)
    const stored = this.table.get(name)
    if (copy === undefined || stored === undefined) return
    copy.follow(stored, true)
    const { candidate } = copy
    if (candidate?.stage === 'new') {
      candidate.stage = 'attested'
      this.#send(['attest', name, candidate.version, candidate.digest, candidate.bytes.length])
    } else if (candidate !== undefined && candidate.stage !== 'certified') this.#compare(copy, candidate, stored)
  }

  #compare(copy: LocalCopy, candidate: Candidate, stored: StoredState): void {
    const { driver, reporter } = this.#context
    const place = this.table.certifiers(stored, this.#rank).findIndex(({ member }) => member === this.#rank)
    const others = stored.attestations.filter(({ digest }) => digest !== candidate.digest)
    if (place >= 0) {
      const { version } = candidate
      candidate.stage = 'certified'
      driver.after(place * PUBLISH_MS, () => this.#publish(copy, version))
    } else if (others.length > this.table.faultsMax && candidate.stage !== 'disputed') {
      candidate.stage = 'disputed'
      const problem = `this member's snapshot of ${copy.replica.name} differs from those of the others`
      reporter.alert(new TuttiError('ERR_TUTTI_STATE', `${problem}: \`apply\` and \`snapshot\` must be deterministic`))
    }
  }

  #publish({ candidate, replica: { name } }: LocalCopy, version: number): void {
    if (candidate?.version !== version) return
    const { bytes } = candidate
    const partBytes = Math.min(PART_BYTES_MAX, this.channel.payloadBytesMax - ENVELOPE_BYTES)
    for (let at = 0; at < bytes.length; at += partBytes)
      this.#send(['part', name, version, at, bytes.subarray(at, at + partBytes)])
  }

  #send(message: StateMessage): void {
    if (this.#context.lifecycle.isLeaving) return
    this.channel.multicast(pack(message), { safe: true, traffic: IN_ORDER }).catch(error => {
      if (!isGone(error)) this.#context.reporter.alert(error)
    })
  }
}

const overflow = (name: string, holders: number): TuttiError =>
  new TuttiError(
    'ERR_TUTTI_OVERFLOW',
    `the change of ${name} was not applied, because too many changes of this member await a snapshot: ` +
      `open each replicated state at ${holders} or more members`,
  )
