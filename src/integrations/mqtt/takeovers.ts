import type { Group, Replica } from 'tutti'
import type { BrokerChange, BrokerState } from '../../services/machines/mqtt/broker-state.js'
import type { Broker, Client, ConnectedClient } from './aedes.js'

/** A stalled broker is excluded within this many failure timeouts. */
const WAIT_TIMEOUTS_MAX = 2

interface Holder {
  readonly client: ConnectedClient
  /** The members whose copies got the will with this one. Undefined until then. */
  sharedWith?: Group['view']['members']
}

/**
 * Keeps a client's old connection from acting after its new one at another broker. The stored will says which broker
 * has the old connection, so this covers the connections that have a will.
 *
 * 1. The new broker asks the old one to close the connection, and lets the CONNECT wait.
 * 2. The old broker delivers the connection's messages and its will, and then deletes the will.
 * 3. The new broker sees the deletion, and goes on.
 *
 * If the old broker is excluded or does not answer, the new broker deletes the will itself. The old connection is then
 * *superseded*: its broker closes it, and drops its will and whatever else it has not sent yet.
 */
export class Takeovers {
  readonly #broker: Broker
  readonly #group: Group
  readonly #replica: Replica<BrokerState, BrokerChange>
  readonly #post: (change: BrokerChange) => Promise<void>
  /** By client ID: the connection at this broker whose will is stored, or about to be. */
  readonly #holders = new Map<string, Holder>()
  readonly #superseded = new WeakSet<Client>()
  /** By client ID: a function for each waiting CONNECT, which ends the wait if it is over. */
  readonly #waits = new Map<string, Set<() => void>>()
  #isClosed = false

  /** @param post  sends a change, and resolves when this broker's copy has it */
  constructor(
    broker: Broker,
    group: Group,
    replica: Replica<BrokerState, BrokerChange>,
    post: (change: BrokerChange) => Promise<void>,
  ) {
    this.#broker = broker
    this.#group = group
    this.#replica = replica
    this.#post = post
    replica.on('change', change => this.#onChange(change)).on('closed', () => this.close())
  }

  /** Resolves when the client's connection at another broker has ended. Undefined if there is no such one. */
  takeOver(clientId: string): Promise<void> | undefined {
    const will = this.#replica.state.wills.get(clientId)
    if (!will?.isHandedOver || will.brokerId === this.#broker.id) return undefined
    const isOver = (): boolean =>
      this.#isClosed ||
      this.#replica.state.wills.get(clientId)?.brokerId !== will.brokerId ||
      !this.#isMember(will.incarnation)
    if (isOver()) return undefined
    return this.#post(['barrier', clientId, will.brokerId]).then(() => this.#waitUntil(isOver, clientId))
  }

  /** The connection stores its will. */
  hold(client: ConnectedClient): void {
    if (this.holderOf(client.id) !== client) this.#holders.set(client.id, { client })
  }

  holderOf(clientId: string): ConnectedClient | undefined {
    return this.#holders.get(clientId)?.client
  }

  /** This broker deletes the will. */
  release(clientId: string): void {
    this.#holders.delete(clientId)
  }

  /** Needs a current copy of the state. After an exclusion, that copy is the only sign of a takeover. */
  isSuperseded(client: Client): boolean {
    const holder = this.#holders.get(client.id)
    if (holder?.client !== client || holder.sharedWith === undefined) return this.#superseded.has(client)
    const will = this.#replica.state.wills.get(client.id)
    if (will !== undefined) return will.brokerId !== this.#broker.id
    // If none of them is here, the will has not been deleted: the other side of a partition has never had it.
    return holder.sharedWith.some(({ incarnation }) => this.#isMember(incarnation))
  }

  onReplaced(): void {
    for (const holder of this.#holders.values()) {
      this.#closeIfSuperseded(holder)
      // If the new copy lacks the will, its members have never had it.
      if (!this.#replica.state.wills.has(holder.client.id)) delete holder.sharedWith
    }
    this.updateWaits()
  }

  updateWaits(): void {
    for (const waits of this.#waits.values()) for (const update of waits) update()
  }

  close(): void {
    this.#isClosed = true
    this.updateWaits()
  }

  #onChange(change: BrokerChange): void {
    if (this.#replica.isCatchingUp) return
    if (change[0] === 'barrier' && change[2] === this.#broker.id) this.holderOf(change[1]!)?.close()
    if (change[0] !== 'put will' && change[0] !== 'delete will') return
    const holder = this.#holders.get(change[1])
    if (holder !== undefined) {
      if (change[0] === 'put will' && change[2].brokerId === this.#broker.id)
        holder.sharedWith = this.#group.view.members
      else this.#closeIfSuperseded(holder)
    }
    for (const update of this.#waits.get(change[1]) ?? []) update()
  }

  #closeIfSuperseded({ client }: Holder): void {
    if (!this.isSuperseded(client)) return
    this.#superseded.add(client)
    this.#holders.delete(client.id)
    client.close()
  }

  #waitUntil(isOver: () => boolean, clientId: string): Promise<void> | undefined {
    if (isOver()) return undefined
    const { internals } = this.#group
    const { promise, resolve } = Promise.withResolvers<void>()
    const waits = this.#waits.get(clientId) ?? new Set()
    const end = (): void => {
      if (waits.delete(update) && waits.size === 0) this.#waits.delete(clientId)
      internals.cancel(end)
      resolve()
    }
    const update = (): void => {
      if (isOver()) end()
    }
    this.#waits.set(clientId, waits.add(update))
    internals.after(WAIT_TIMEOUTS_MAX * internals.failureTimeoutMs, end)
    return promise
  }

  #isMember(incarnation: string): boolean {
    return this.#group.view.members.some(member => member.incarnation === incarnation)
  }
}
