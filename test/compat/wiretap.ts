import type { Delivery } from 'tutti'
import { onTestFinished } from 'vitest'
import type { Library, Party } from './conversations.js'
import { importModule } from './release.js'

export interface Payload {
  readonly channel: string
  readonly hex: string
}

const CHANNELS = ['tutti:requests', 'tutti:state', 'tutti:durable', 'tutti:history', 'tutti:replicas']

type Place = readonly [file: string, name: string]

// The classes of the release into which the tap hooks.
const SNAPSHOTS: Place = ['services/transfer/snapshot-transfer.js', 'SnapshotTransfer']
const LOGS: Place = ['services/transfer/log-transfer.js', 'LogTransfer']
const LOG_SENDER: Place = ['services/transfer/log-sender.js', 'LogSender']

const load = async ([file, name]: Place) => (await importModule(`src/${file}`))[name]

/** Records what members of the release receive from one member. It hooks into the release only, whose code is frozen. */
export class Wiretap {
  readonly payloads: Payload[] = []
  /** A further member of the release. */
  readonly bystander: Party
  #beforeLogTransfer = async (): Promise<unknown> => undefined

  constructor(release: Library) {
    this.bystander = { name: 'bystander', tutti: release }
  }

  /** Listens to the member with that name until the test ends. */
  async listen(name: string): Promise<void> {
    const channelTag = await load(['wire/channel-tags.js', 'channelTag'])
    // Every delivery of a channel is offered to the transfer first.
    for (const transfer of [SNAPSHOTS, LOGS]) {
      const { prototype } = await load(transfer)
      intercept(prototype, 'onDelivery', (proceed, delivery: Delivery & { channel: number }) => {
        const channel = CHANNELS.find(each => channelTag(each) === delivery.channel)
        if (channel && delivery.from.name === name)
          for (const { data } of delivery.messages()) this.payloads.push({ channel, hex: data.toString('hex') })
        return proceed()
      })
    }
    const { prototype } = await load(LOG_SENDER)
    intercept(prototype, 'onRequest', (proceed, _: string, [kind]: string[]) =>
      kind === 'since' ? this.#beforeLogTransfer().then(proceed) : proceed(),
    )
  }

  /** A member of the release awaits `act` before it sends its log. */
  beforeLogTransfer(act: () => Promise<unknown>): void {
    this.#beforeLogTransfer = act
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
