import { Contest } from '../../../build/bench/harness/contest.js'
import { PLATEAU_SECONDS } from '../../../build/bench/harness/throughput.js'

const SHAPE = { members: 3, senders: 3, bytes: 1_000, trains: true }
// The section `ways` says why it is not a `message` listener.
const FIFO = { order: 'fifo', safe: false, program: 'batch' }
const PATHS = [
  ['208 KiB', { receiveBufferBytes: 212_992 }],
  ['`peers`', { unicast: true }],
  ['no koffi', { addons: false }],
]

const SENDERS = { 'all send': SHAPE.senders, 'one sends': 1 }

export default {
  setUpSeconds: 45,
  roundSeconds: 8,
  settings: { seconds: 0.9, warmUpSeconds: PLATEAU_SECONDS },
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: { percent: 'rate, % of the fast path', cpuRatio: 'CPU per delivery, relative to the fast path' },
  method: ({ seconds, warmUpSeconds }) =>
    `Groups of three with \`batch\` listeners send in short turns: ${warmUpSeconds} s to warm up, and then
    ${seconds} s for each row and round.`,
  async *warmRounds({ seconds, warmUpSeconds }) {
    const contest = new Contest(SHAPE)
    try {
      for (const way of [{}, ...PATHS.map(([, way]) => way)]) await contest.add({ ...FIFO, ...way })
      await contest.warmUp(warmUpSeconds)
      for (;;) {
        const rows = []
        for (const [name, senders] of Object.entries(SENDERS)) {
          const [fast, ...others] = await contest.measure(seconds, senders)
          for (const [i, { messagesPerSecond, cpuRatio }] of others.entries())
            rows.push([
              `${name}: ${PATHS[i][0]}`,
              { percent: (100 * messagesPerSecond) / fast.messagesPerSecond, cpuRatio },
            ])
        }
        yield rows
      }
    } finally {
      await contest.close()
    }
  },
}
