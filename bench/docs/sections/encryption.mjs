import { randomBytes } from 'node:crypto'
import { Contest } from '../../../build/bench/harness/contest.js'
import { PLATEAU_SECONDS } from '../../../build/bench/harness/throughput.js'

const SHAPE = { members: 2, senders: 2, bytes: 1_000, trains: true }
const FIFO = { order: 'fifo', safe: false, program: 'batch' }
const ADDONS = { 'with koffi': true, 'without koffi': false }

export default {
  setUpSeconds: 45,
  roundSeconds: 5,
  settings: { seconds: 1.2, warmUpSeconds: PLATEAU_SECONDS },
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: {
    percent: 'rate, % of unencrypted',
    cpuRatio: 'CPU relative to unencrypted',
    cpuMicros: 'extra CPU per delivery, µs',
  },
  method: ({ seconds, warmUpSeconds }) =>
    `Two members send messages of 1,000 B in FIFO order to \`batch\` listeners. The groups warm up for
    ${warmUpSeconds} s, and then send in short turns, ${seconds} s each per round.`,
  async *warmRounds({ seconds, warmUpSeconds }) {
    const contests = Object.entries(ADDONS).map(([label, addons]) => ({ label, addons, contest: new Contest(SHAPE) }))
    try {
      for (const { addons, contest } of contests) {
        for (const secret of [undefined, randomBytes(16).toString('hex')])
          await contest.add({ ...FIFO, secret, addons })
        await contest.warmUp(warmUpSeconds)
      }
      for (;;) {
        const rows = []
        for (const { label, contest } of contests) rows.push([label, costOf(...(await contest.measure(seconds)))])
        yield rows
      }
    } finally {
      await Promise.all(contests.map(({ contest }) => contest.close()))
    }
  },
}

const costOf = (plain, encrypted) => ({
  percent: (100 * encrypted.messagesPerSecond) / plain.messagesPerSecond,
  cpuRatio: encrypted.cpuRatio,
  cpuMicros: encrypted.cpuMicrosPerMessage - plain.cpuMicrosPerMessage,
})
