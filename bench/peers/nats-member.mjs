// A client of NATS that plays a scenario of bench/links/real.
import { connect } from '@nats-io/transport-node'
import { Meter } from '../../build/bench/links/meter.js'
import { perform } from '../../build/bench/links/real/player.js'
import { machineClock } from '../../build/bench/links/real/schedule.js'

/** The publisher waits for the server after this many messages. */
const FLUSH_MESSAGES = 500

const { servers, isPublisher, messageBytes } = JSON.parse(process.argv[2])
const connection = await connect({
  servers,
  waitOnFirstConnect: true,
  reconnectTimeWait: 100,
  maxReconnectAttempts: -1,
})
let meter

async function publish() {
  const data = new Uint8Array(messageBytes)
  for (let flushed; ;) {
    for (let i = 0; i < FLUSH_MESSAGES; i++) connection.publish('feed', data)
    const before = flushed
    // This fails when the server ends, after the measurement.
    flushed = connection.flush().catch(() => process.exit())
    await before
  }
}

process.on('disconnect', () => process.exit())
if (!isPublisher)
  connection.subscribe('feed', { callback: (_, { data }) => meter.bulk(data.length, machineClock.now()) })
await connection.flush()
await perform(({ startMs, fromMs, untilMs }) => {
  meter = new Meter(startMs, { warmUpMs: fromMs - startMs, measureMs: untilMs - fromMs })
  if (isPublisher) machineClock.after(startMs - machineClock.now(), publish)
  return () => ({ ...meter.read([]), removed: [], leaderLosses: 0 })
})
