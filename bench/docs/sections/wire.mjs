import { whyNoWire } from '../../../build/bench/harness/namespaces/availability.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import { PLATEAU_SECONDS } from '../../../build/bench/harness/throughput.js'
import { runWire } from '../../../build/bench/wire/run.js'

const CASES = [
  ['tutti, 100 Mbit/s', { system: 'tutti', mbit: 100, receivers: 1 }],
  ['TCP, 100 Mbit/s', { system: 'TCP', mbit: 100, receivers: 1 }],
  ['tutti, 1 Gbit/s', { system: 'tutti', mbit: 1_000, receivers: 1 }],
  ['TCP, 1 Gbit/s', { system: 'TCP', mbit: 1_000, receivers: 1 }],
  ['tutti, 1 Gbit/s, five receivers', { system: 'tutti', mbit: 1_000, receivers: 5 }],
]

export default {
  roundSeconds: 64,
  settings: { bytes: 1_000, warmUpSeconds: PLATEAU_SECONDS, seconds: 2 },
  smoke: { warmUpSeconds: 0.3, seconds: 0.5 },
  columns: {
    goodput: 'goodput, %',
    receiverPercent: 'receiver, % of a core',
    receiverMicros: 'receiver, µs per packet',
    senderPercent: 'sender, % of a core',
    senderMicros: 'sender, µs per packet',
  },
  method: ({ bytes, warmUpSeconds, seconds }) =>
    `Messages have ${bytes.toLocaleString('en-US')} B. Each run lasts ${seconds} s after a warm-up of ${warmUpSeconds} s.`,
  async *round(settings) {
    const obstacle = whyNoWire()
    if (obstacle !== undefined) throw new Error(obstacle)
    yield* await measureShuffled(CASES, async ([label, each]) => {
      const [result] = await runWire([each], { ...settings, repetitions: 1 })
      const figures = {
        goodput: 100 * result.goodput,
        receiverPercent: 100 * result.receiverCores,
        receiverMicros: result.receiverMicrosPerPacket,
        senderPercent: 100 * result.senderCores,
        senderMicros: result.senderMicrosPerPacket,
      }
      return [label, figures]
    })
  },
}
