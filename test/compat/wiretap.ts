import type { Delivery } from 'tutti'
import { onTestFinished } from 'vitest'
import type { Library, Party } from './conversations.js'
import { importModule, type Release, V0_1, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7, V0_8, V0_9, V0_10 } from './release.js'

export interface Payload {
  readonly channel: string
  readonly hex: string
}

const CHANNELS = ['tutti:requests', 'tutti:state', 'tutti:durable', 'tutti:history', 'tutti:replicas']

export const isPacked = (channel: string): boolean => channel !== 'tutti:requests' && channel !== 'tutti:state'

type Place = readonly [file: string, name: string]

const SINCE_V0_2 = {
  snapshots: ['services/transfer/snapshot-transfer.js', 'SnapshotTransfer'],
  logs: ['services/transfer/log-transfer.js', 'LogTransfer'],
  logSender: ['services/transfer/log-sender.js', 'LogSender'],
} as const

/** The classes of each release into which the tap hooks. */
const CLASSES: Record<Release, Record<'snapshots' | 'logs' | 'logSender', Place>> = {
  [V0_1]: {
    snapshots: ['group/state-transfer.js', 'StateTransfer'],
    logs: ['group/history.js', 'History'],
    logSender: ['group/log-giver.js', 'LogGiver'],
  },
  [V0_2]: SINCE_V0_2,
  [V0_3]: SINCE_V0_2,
  [V0_4]: SINCE_V0_2,
  [V0_5]: SINCE_V0_2,
  [V0_6]: SINCE_V0_2,
  [V0_7]: SINCE_V0_2,
  [V0_8]: SINCE_V0_2,
  [V0_9]: SINCE_V0_2,
  [V0_10]: SINCE_V0_2,
}

/** Records what members of the release receive from one member. It hooks into the release only, whose code is frozen. */
export class Wiretap {
  readonly payloads: Payload[] = []
  /** A further member of the release. */
  readonly bystander: Party
  readonly #commit: Release
  readonly #hooks = new Map<string, () => void>()
  #beforeLogTransfer = async (): Promise<unknown> => undefined

  constructor(commit: Release, release: Library) {
    this.#commit = commit
    this.bystander = { name: 'bystander', tutti: release }
  }

  /** Listens to the member with that name until the test ends. */
  async listen(name: string): Promise<void> {
    const { snapshots, logs, logSender } = CLASSES[this.#commit]
    const channelTag = await this.#load(['wire/channel-tags.js', 'channelTag'])
    // Every delivery of a channel is offered to the transfer first.
    for (const transfer of [snapshots, logs]) {
      const { prototype } = await this.#load(transfer)
      const method = 'received' in prototype ? 'received' : 'onDelivery' // renamed in 0.4
      intercept(prototype, method, (proceed, delivery: Delivery & { channel: number }) => {
        const channel = CHANNELS.find(each => channelTag(each) === delivery.channel)
        if (channel && delivery.from.name === name)
          for (const { data } of delivery.messages()) this.#heard(channel, data)
        return proceed()
      })
    }
    const { prototype } = await this.#load(logSender)
    const method = 'requested' in prototype ? 'requested' : 'onRequest' // renamed in 0.8
    intercept(prototype, method, (proceed, _: string, [kind]: string[]) =>
      kind === 'after' || kind === 'since' ? this.#beforeLogTransfer().then(proceed) : proceed(),
    )
  }

  /** Calls `act` when the next packed message of that kind arrives, before its receiver reads it. */
  once(kind: string, act: () => void): void {
    this.#hooks.set(kind, act)
  }

  /** A member of the release awaits `act` before it sends its log. */
  beforeLogTransfer(act: () => Promise<unknown>): void {
    this.#beforeLogTransfer = act
  }

  async #load([file, name]: Place) {
    return (await importModule(`src/${file}`, this.#commit))[name]
  }

  #heard(channel: string, data: Buffer): void {
    this.payloads.push({ channel, hex: data.toString('hex') })
    if (!isPacked(channel)) return
    const [kind] = this.bystander.tutti.unpack<string[]>(data)
    this.#hooks.get(kind)?.()
    this.#hooks.delete(kind)
  }
}

function intercept<Args extends unknown[]>(
  prototype: Record<string, (...args: Args) => unknown>,
  method: string,
  around: (proceed: () => unknown, ...args: Args) => unknown,
): void {
  const original = prototype[method]
  if (original === undefined) throw new Error(`the release has no method ${method}`)
  prototype[method] = function (...args) {
    return around(() => original.apply(this, args), ...args)
  }
  onTestFinished(() => {
    prototype[method] = original
  })
}
