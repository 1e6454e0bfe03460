import { LINK_SCENARIOS } from '../../../build/bench/links/scenarios.js'
import { simulateLinks } from '../../../build/bench/links/simulated.js'

const ROWS = {
  thirty: '30 members',
  'thirty-loss1': '30 members, 1 % loss',
  'thirty-loss5': '30 members, 5 % loss',
  'hundred-loss1': '100 members with `votersMax`, 1 % loss',
  'thirty-idle': '30 idle members',
  'twenty-lone': 'a lone FIFO message among 20 with `votersMax`',
  'twenty-safe': 'a lone safe message in total order among 20',
  'twenty-safe-1000': 'the same at 1,000 a second',
}

export default {
  isSimulated: true,
  roundSeconds: 300,
  settings: { seeds: [1, 2, 3] },
  smoke: { seeds: [1] },
  columns: {
    goodput: 'goodput, %',
    control: 'control packets per data packet',
    packets: 'packets per message',
    idle: 'multicast, Mbit/s',
  },
  method: ({
    seeds,
  }) => `One sender on links of 100 Mbit/s, with ${seeds.length} seeds. At full rate, messages have 8,000 B.
    The packets per message do not include idle traffic.`,
  async *round({ seeds }) {
    for (const [name, label] of Object.entries(ROWS)) {
      const scenario = LINK_SCENARIOS.find(each => each.name === `${name}/8M`)
      for (const seed of seeds) {
        const { goodput, feed, packets } = await simulateLinks(scenario, { seed })
        if (scenario.senders === 0) yield [label, { idle: packets.idleMbit }]
        else if (feed) yield [label, { packets: packets.perMessage }]
        else yield [label, { goodput: 100 * goodput, control: packets.controlPerData }]
      }
    }
  },
}
