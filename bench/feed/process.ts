import { once } from 'node:events'
import { awaitSchedule, type ProcessUsage, usageDuring } from '../harness/usage.js'
import { machineClock } from '../links/real/schedule.js'
import { FEED_CLIENTS, type FeedAddress, type FeedSystem } from './clients.js'

export interface FeedProcessSettings extends FeedAddress {
  readonly system: FeedSystem
  readonly isPublisher: boolean
  readonly rate: number
  readonly bytes: number
}

export interface FeedUsage extends ProcessUsage {
  /** Of the messages that a subscriber got during the measurement. */
  readonly latenciesMs: readonly number[]
}

let messages = 0

/** The publisher or a subscriber of `tutti bench feed`. A message begins with the time at which it was sent. */
async function main(settings: FeedProcessSettings): Promise<void> {
  process.on('disconnect', () => process.exit())
  const { system, isPublisher } = settings
  const latenciesMs: number[] = []
  const listener = (data: Uint8Array): void => {
    latenciesMs[messages++] = machineClock.now() - new DataView(data.buffer, data.byteOffset).getFloat64(0)
  }
  const publish = await FEED_CLIENTS[system](settings, isPublisher ? undefined : listener)
  let schedule = await awaitSchedule()
  if (isPublisher) publishSteadily(publish, settings)
  for (;;) {
    const usage = await usageDuring(schedule, () => messages)
    process.send!({ ...usage, latenciesMs: latenciesMs.slice(messages - usage.messages) } satisfies FeedUsage)
    schedule = (await once(process, 'message'))[0]
  }
}

/** Each message has a turn of the event loop to itself, so that no library can send several at once. */
function publishSteadily(publish: (data: Buffer) => unknown, { rate, bytes }: FeedProcessSettings): void {
  const startMs = machineClock.now()
  const publishNext = (): void => {
    const data = Buffer.alloc(bytes)
    const nowMs = machineClock.now()
    data.writeDoubleBE(nowMs)
    publish(data)
    // Timers have whole milliseconds and are often late, so an interval would not keep the rate.
    const waitMs = Math.round(startMs + (1_000 * ++messages) / rate - nowMs)
    if (waitMs > 0) setTimeout(publishNext, waitMs)
    else setImmediate(publishNext)
  }
  publishNext()
}

await main(JSON.parse(process.argv[2]))
