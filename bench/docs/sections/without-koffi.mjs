import { Contest } from '../../../build/bench/harness/contest.js'
import { Forked } from '../../../build/bench/harness/forked.js'
import { Lan } from '../../../build/bench/harness/namespaces/lan.js'
import { forkMembers } from '../../../build/bench/harness/throughput.js'

const SHAPE = { members: 2, senders: 2, bytes: 1_000, trains: true }
const WAY = { order: 'fifo', safe: false, program: 'message', addons: false }
const PLAIN = new URL('../../without-koffi/plain-member.mjs', import.meta.url)

export default {
  setUpSeconds: 50,
  roundSeconds: 7,
  settings: { seconds: 2, warmUpSeconds: 15 },
  smoke: { seconds: 0.1, warmUpSeconds: 0.1 },
  columns: { micros: 'CPU per delivery, µs', cpuRatio: 'relative to plain dgram', share: 'smaller share, %' },
  method: ({ seconds }) =>
    `Two members without koffi send 1,000 B messages at full rate, in turns of ${seconds} s. Hosts are network
    namespaces. Plain dgram sends packets of the same size, with a window but no protocol.`,
  async *warmRounds({ seconds, warmUpSeconds }) {
    const lan = Lan.of(SHAPE.members)
    const contest = new Contest(SHAPE, seconds)
    try {
      const plain = lan.hosts.map((_, i) => new Forked(PLAIN, { ...SHAPE, address: lan.address(i) }, lan.launcher(i)))
      await contest.enter(plain)
      await contest.enter(forkMembers(SHAPE, WAY, lan))
      await contest.add(WAY)
      await contest.warmUp(warmUpSeconds)
      for (;;) {
        const [, apart, together] = await contest.measure(seconds)
        const figuresOf = each => ({ micros: each.cpuMicrosPerMessage, share: 100 * each.shareMin })
        yield [
          ['two hosts', { ...figuresOf(apart), cpuRatio: apart.cpuRatio }],
          ['one host', figuresOf(together)],
        ]
      }
    } finally {
      await contest.close()
      lan.remove()
    }
  },
}
