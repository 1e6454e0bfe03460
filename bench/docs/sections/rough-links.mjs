import { LINK_SCENARIOS } from '../../../build/bench/links/scenarios.js'
import { simulateLinks } from '../../../build/bench/links/simulated.js'

const ROWS = {
  jitter2: 'jitter of up to 2 ms',
  jitter5: 'jitter of up to 5 ms',
  'loss5-bursts': '5 % loss in bursts of ten, at 50 Mbit/s',
  policer: 'a policer of 10 Mbit/s',
  far: 'one member has a round trip of 10 ms',
  'far-joins': '12 s after such a member has joined',
  'far-rerouted': '12 s after a route has become that long',
  'two-groups': 'the slower of two groups',
}

export default {
  isSimulated: true,
  roundSeconds: 100,
  settings: { seeds: [1, 2, 3] },
  smoke: { seeds: [1] },
  columns: { goodput: 'goodput, %', wire: 'bytes on the wire per byte' },
  method: ({ seeds }) => `Payload at the slowest receiver, in percent of the bottleneck, with ${seeds.length} seeds.`,
  async *round({ seeds }) {
    for (const [name, label] of Object.entries(ROWS)) {
      const scenario = LINK_SCENARIOS.find(each => each.name === `${name}/8M`)
      for (const seed of seeds) {
        const { goodput, rivalGoodput = Infinity, wireBytesPerByte } = await simulateLinks(scenario, { seed })
        yield [label, { goodput: 100 * Math.min(goodput, rivalGoodput), wire: wireBytesPerByte }]
      }
    }
  },
}
