import { Contest } from '../../../build/bench/harness/contest.js'
import { PLATEAU_SECONDS, PUBLISHED_SHAPE } from '../../../build/bench/harness/throughput.js'

const TURN_SECONDS = 0.5
// With a `message` listener, V8's major collections would decide the result. They hit the way with the least garbage.
const FIFO = { order: 'fifo', safe: false, program: 'batch' }
/** By label: the way with which a row is compared, and its own. */
const PAIRS = {
  'total order, relative to FIFO': [FIFO, { ...FIFO, order: 'total' }],
  '`packetBytes: 32768`, relative to 1,400': [FIFO, { ...FIFO, packetBytes: 32_768 }],
}

export default {
  setUpSeconds: 50,
  roundSeconds: 9,
  settings: { seconds: 2, warmUpSeconds: PLATEAU_SECONDS },
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: { percent: 'rate, %' },
  method: ({ seconds, warmUpSeconds }) =>
    `The groups have \`batch\` listeners, and send messages of 1,000 B in turns of ${TURN_SECONDS} s: ${warmUpSeconds} s each to warm up, and then
    ${seconds} s in each round.`,
  async *warmRounds({ seconds, warmUpSeconds }) {
    const contest = new Contest(PUBLISHED_SHAPE, TURN_SECONDS)
    try {
      for (const way of Object.values(PAIRS).flat()) await contest.add(way)
      await contest.warmUp(warmUpSeconds)
      for (;;) {
        const rates = (await contest.measure(seconds)).map(({ messagesPerSecond }) => messagesPerSecond)
        yield Object.keys(PAIRS).map((label, i) => [label, { percent: (100 * rates[2 * i + 1]) / rates[2 * i] }])
      }
    } finally {
      await contest.close()
    }
  },
}
