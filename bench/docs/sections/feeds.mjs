import { LINK_SCENARIOS } from '../../../build/bench/links/scenarios.js'
import { simulateLinks } from '../../../build/bench/links/simulated.js'

const WORKLOADS = { feed: '1 MB/s', frames: '60 Hz frames', bursts: 'bursts', requests: 'requests' }
const FAULTS = {
  '': 'no fault',
  '-pause': 'one pauses for 200 ms every second',
  '-death': "one's host dies",
  '-doze': 'one gets its packets every 307 ms',
  '-far': 'one has a round trip of 100 ms',
  '-policer': 'one is behind a policer of 20 Mbit/s with a bucket of 3 KiB',
  '-jitter': 'all have up to 5 ms of jitter',
  '-loss': 'all lose 5 % in bursts of ten',
}

export default {
  isSimulated: true,
  roundSeconds: 100,
  settings: { seeds: [1, 2, 3, 4, 5] },
  smoke: { seeds: [1] },
  columns: WORKLOADS,
  method: ({
    seeds,
  }) => `The 99th percentile of the latency at the worst healthy member, in ms, with ${seeds.length} seeds.
    Latency is measured from when a message was due. For a message that has not arrived, it is the message's age.`,
  async *round({ seeds }) {
    for (const [fault, label] of Object.entries(FAULTS))
      for (const workload of Object.keys(WORKLOADS)) {
        const scenario = LINK_SCENARIOS.find(({ name }) => name === `${workload}${fault}/8M`)
        for (const seed of seeds) yield [label, { [workload]: (await simulateLinks(scenario, { seed })).feed.p99Ms }]
      }
  },
}
