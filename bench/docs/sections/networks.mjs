import { tmpdir } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { whyNoNamespaces } from '../../../build/bench/harness/namespaces/availability.js'
import { Lan } from '../../../build/bench/harness/namespaces/lan.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import { forkMembers, rates, PUBLISHED_SHAPE as SHAPE } from '../../../build/bench/harness/throughput.js'
import { JGroups, javaVersion } from '../../peers/jgroups.mjs'

/** By the argument of `Lan.setArrivals`. The section `peers` has the packets that arrive one by one. */
const COLUMNS = { merged: 'the hosts merge packets', trains: 'trains cross whole' }

const startTutti = hosts => ['tutti', forkMembers(SHAPE, { order: 'fifo', safe: false, program: 'message' }, hosts)]

function startJGroups(hosts) {
  const jgroups = new JGroups()
  jgroups.prepare(tmpdir())
  const members = jgroups.start(SHAPE, 'fifo', hosts).map(member => ({
    next: () => member.line(/^ready$/),
    tell: command => member.tell(command),
    ask: () => member.sample(),
    stop: () => member.stop(),
  }))
  return [`JGroups ${jgroups.version()}`, members]
}

export default {
  roundSeconds: 150,
  settings: { seconds: 3, settleSeconds: 2, warmUpSeconds: 30, jvmWarmUpSeconds: 80 },
  smoke: { seconds: 0.3, settleSeconds: 0.1, warmUpSeconds: 0.5, jvmWarmUpSeconds: 1 },
  columns: COLUMNS,
  method: ({ seconds, warmUpSeconds, jvmWarmUpSeconds }) =>
    `Each cell is messages/s. The same processes run on both networks, ${seconds} s on each. The warm-up takes
    ${warmUpSeconds} s for tutti and ${jvmWarmUpSeconds} s for JGroups, which has its default settings and Java
    ${javaVersion()}.`,
  async *round({ warmUpSeconds, jvmWarmUpSeconds, ...periods }) {
    const obstacle = whyNoNamespaces() ?? (process.env.JGROUPS_JAR ? undefined : 'JGROUPS_JAR is not set')
    if (obstacle !== undefined) throw new Error(obstacle)
    const runs = [
      () => measure(startTutti, warmUpSeconds, periods),
      () => measure(startJGroups, jvmWarmUpSeconds, periods),
    ]
    yield* await measureShuffled(runs, run => run())
  },
}

async function measure(start, warmUpSeconds, { seconds, settleSeconds }) {
  await using stack = new AsyncDisposableStack()
  const hosts = stack.adopt(Lan.of(SHAPE.members), lan => lan.remove())
  const [label, members] = start(hosts)
  for (const member of members) stack.defer(() => member.stop())
  await Promise.all(members.map(member => member.next()))
  for (const member of members) member.tell('send')
  const sampleAfter = seconds => sleep(1_000 * seconds).then(() => Promise.all(members.map(each => each.ask('sample'))))
  await sleep(1_000 * warmUpSeconds)
  const figures = {}
  for (const arrivals of Object.keys(COLUMNS)) {
    hosts.setArrivals(arrivals)
    figures[arrivals] = rates(SHAPE, await sampleAfter(settleSeconds), await sampleAfter(seconds)).messagesPerSecond
  }
  return [label, figures]
}
