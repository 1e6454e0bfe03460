import { median } from '../../build/bench/harness/figures.js'
import { runsOf } from './tables.mjs'

const MAIN_PAGE = '../docs/performance.md'

/** The link from bench/results.md to each compared section. */
const LINKS = {
  deployed: `${MAIN_PAGE}#three-servers-in-production`,
  'fan-out': `${MAIN_PAGE}#fan-out`,
  stores: `${MAIN_PAGE}#map-writes`,
  requests: `${MAIN_PAGE}#requests`,
  relay: `${MAIN_PAGE}#relayed-requests`,
  peers: `${MAIN_PAGE}#packet-loss-and-other-systems`,
  links: `${MAIN_PAGE}#real-links`,
  files: '#large-files',
  'feed-cost': `${MAIN_PAGE}#the-cost-of-a-modest-feed`,
  outages: '#outages',
  history: '#catching-up',
  'history-live': '#live-consumers-that-can-resume',
}

/** For each workload: section, column, what that column measures, the row of tutti, and the other systems' rows. */
// biome-ignore format: one workload an entry
const WORKLOADS = {
  'A production feed at the full rate':
    ['deployed', 'perSecond', 'rate', /^tutti/, { JetStream: /^JetStream/ }],
  'A production feed of 100 messages/s':
    ['deployed', 'p50Ms', 'median latency', /^tutti/, { JetStream: /^JetStream/ }],
  'The cost of that feed':
    ['deployed', 'cpuMs', 'CPU time', /^tutti/, { JetStream: /^JetStream/ }],
  'Catching up on a production feed':
    ['deployed', 'pastPerSecond', 'rate', /^tutti/, { JetStream: /^JetStream/ }],
  'Fan-out to eight subscribers':
    ['fan-out', 'eight', 'rate', /^tutti/, { NATS: /^NATS/ }],
  'Eight live consumers that can resume':
    ['history-live', 'perSecond', 'rate', /^tutti/, { JetStream: /^JetStream[^,]*$/, 'JetStream, placed by hand': /by hand$/ }],
  'Catching up on 1 GiB':
    ['history', 'allPerSecond', 'rate', /^tutti, 1,074/, { JetStream: /^JetStream.*1,074/ }],
  'Catching up on 1 GiB, of which 1 % matches':
    ['history', 'fewPerSecond', 'rate', /^tutti, 1,074/, { JetStream: /^JetStream.*1,074/ }],
  'Durable writes, 300 in flight':
    ['stores', 'writesPerSecond', 'rate', /^tutti with logs/, { etcd: /^etcd/ }],
  'Writes to memory, 300 in flight':
    ['stores', 'writesPerSecond', 'rate', /^tutti$/, { 'NATS KV': /^NATS/, 'one Redis server': /^Redis/ }],
  'One durable write at a time, warmed up':
    ['stores', 'p50Ms', 'median latency', /^tutti with logs/, { etcd: /^etcd/ }],
  'Requests to a topic, 100 in flight':
    ['requests', 'perSecond', 'rate', /bus.request/, { NATS: /^NATS/ }],
  'One request to a topic at a time':
    ['requests', 'p50Ms', 'median latency', /bus.request/, { NATS: /^NATS/ }],
  'One relayed request at a time, encrypted':
    ['relay', 'p50Ms', 'median latency', /relayed, encrypted/, { NATS: /^NATS.*encrypted/ }],
  'FIFO order without packet loss':
    ['peers', 'loss0', 'rate', /^tutti.*FIFO/, { 'Cyclone DDS': /^Cyclone/, JGroups: /^JGroups.*FIFO/ }],
  'Total order without packet loss':
    ['peers', 'loss0', 'rate', /^tutti.*total/, { Corosync: /^Corosync/, JGroups: /^JGroups.*total/ }],
  'FIFO order at 5 % packet loss':
    ['peers', 'loss5', 'rate', /^tutti.*FIFO/, { 'Cyclone DDS': /^Cyclone/, JGroups: /^JGroups.*FIFO/ }],
  'Total order at 5 % packet loss':
    ['peers', 'loss5', 'rate', /^tutti.*total/, { Corosync: /^Corosync/, JGroups: /^JGroups.*total/ }],
  'Filling a link':
    ['links', 'one', 'rate', /^tutti/, { TCP: /^TCP/, NORM: /^NORM/ }],
  'Filling a link at 1 % packet loss':
    ['links', 'loss1', 'rate', /^tutti/, { TCP: /^TCP/, NORM: /^NORM/ }],
  'Sending a large file':
    ['files', 'linkPercent', 'rate', /^tutti/, { uftp: /^uftp/ }],
  'Receiving a large file':
    ['files', 'receiverCpuSeconds', 'CPU time', /^tutti/, { uftp: /^uftp/ }],
  'A feed of 100 messages/s, first 30 s':
    ['feed-cost', 'totalMicros', 'CPU time', /^tutti, 100 /, { NATS: /^NATS, 100 / }],
  'A feed of 1,000 messages/s, first 30 s':
    ['feed-cost', 'p99Ms', 'p99 latency', /^tutti, 1,000(?!.*after)/, { NATS: /^NATS, 1,000(?!.*after)/, Redis: /^Redis(?!.*after)/ }],
  'A feed of 1,000 messages/s, after 30 s':
    ['feed-cost', 'p99Ms', 'p99 latency', /^tutti.*after 30 s/, { NATS: /^NATS.*after 30 s/, Redis: /^Redis.*after 30 s/ }],
  "The leader's host fails silently":
    ['outages', 'firstWriteMs', 'time to the next write', /^one reboots: tutti/, { etcd: /^one reboots: etcd/ }],
}

/** The table at the top of bench/results.md. It leaves out a comparison if either system has no successful run. */
export function summaryTable(results) {
  const lines = Object.entries(WORKLOADS).flatMap(([workload, [section, column, measure, ownRow, otherRows]]) =>
    Object.entries(otherRows).flatMap(([system, otherRow]) => {
      const [own, other] = [ownRow, otherRow].map(row => successful(runsOf(results[section], row, column)))
      if (own.length === 0 || other.length === 0) return []
      return `| [${workload}](${LINKS[section]}) | ${system} | ${comparison(own, other, measure)} |\n`
    }),
  )
  return `| Workload | Compared with | Result |\n| --- | --- | --- |\n${lines.join('')}`
}

const successful = (runs = []) => runs.filter(value => value !== null)

function comparison(own, other, measure) {
  const ratio = median(own) / median(other)
  const digits = ratio >= 1 && ratio < 1.1 ? 3 : 2
  const factor = ratio.toLocaleString('en-US', { maximumSignificantDigits: digits })
  const overlaps = Math.min(...own) <= Math.max(...other) && Math.min(...other) <= Math.max(...own)
  return `${factor === '1' ? 'the same' : `${factor} times the`} ${measure}${overlaps ? ' (ranges overlap)' : ''}`
}
