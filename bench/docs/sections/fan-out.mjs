import { tmpdir } from 'node:os'
import { brokerVersion } from '../../../build/bench/feed/brokers.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import { tutti } from '../../../build/bench/links/real/contenders.js'
import { measureContender } from '../../../build/bench/links/real/runner.js'
import { nats } from '../../peers/nats.mjs'
import { prepareNorm, realScenario } from '../../peers/shaped.mjs'

const SUBSCRIBERS = { one: 1, three: 3, eight: 8 }

export default {
  roundSeconds: 55,
  settings: { mbit: 50, seconds: 2, warmUpSeconds: 2 },
  smoke: { seconds: 0.5, warmUpSeconds: 0.5 },
  columns: { one: '1 subscriber', three: '3 subscribers', eight: '8 subscribers' },
  method: ({ mbit, seconds, warmUpSeconds }) => `Each cell is the messages/s at the slowest subscriber.
    Messages have 1,000 B, and links have ${mbit} Mbit/s. Each run lasts ${seconds} s
    after a warm-up of ${warmUpSeconds} s.`,
  async *round({ mbit, seconds, warmUpSeconds }) {
    const norm = prepareNorm(tmpdir())
    const base = { ...realScenario('one', seconds), mbit, warmUpMs: 1_000 * warmUpSeconds }
    const contenders = { tutti, [`NATS ${brokerVersion('NATS')}`]: nats, [`NORM ${norm.version()}`]: norm.contender }
    for (const [column, subscribers] of Object.entries(SUBSCRIBERS)) {
      yield* await measureShuffled(Object.entries(contenders), async ([name, contender]) => {
        const members = 1 + subscribers + (contender === nats ? 1 : 0)
        const { goodput } = await measureContender({ ...base, members }, contender)
        return [name, { [column]: (goodput * mbit * 125_000) / base.messageBytes }]
      })
    }
  },
}
