import { tmpdir } from 'node:os'
import { whyNoNamespaces } from '../../../build/bench/harness/namespaces/availability.js'
import { Lan } from '../../../build/bench/harness/namespaces/lan.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import { Corosync } from '../../peers/corosync.mjs'
import { CycloneDds } from '../../peers/cyclonedds.mjs'
import { JGroups, javaVersion } from '../../peers/jgroups.mjs'
import { aptLine } from '../../peers/packages.mjs'
import { Tutti } from '../../peers/tutti.mjs'

const SHAPE = { members: 4, senders: 4, bytes: 1_000 }
const LOSS_PERCENTS = [0, 5]
// Debian's JGroups dates from 2011 and would misrepresent today's.
const HAS_JGROUPS = Boolean(process.env.JGROUPS_JAR)

const TUTTI = { name: 'tutti', warmUpAt: () => 'jitWarmUpSeconds', programAt: () => new Tutti('message') }
// The large datagrams of JGroups' defaults save system calls, but few of them survive packet loss.
const JGROUPS = {
  name: 'JGroups',
  // Under loss, it waits for repairs and not for the processor.
  warmUpAt: loss => (loss > 0 ? 'jitWarmUpSeconds' : 'jvmWarmUpSeconds'),
  programAt: loss => new JGroups(loss > 0),
}
const ROWS = [
  [TUTTI, 'FIFO'],
  [JGROUPS, 'FIFO'],
  [{ name: 'Cyclone DDS', programAt: () => new CycloneDds() }, 'FIFO'],
  [TUTTI, 'total'],
  [JGROUPS, 'total'],
  [{ name: 'Corosync', programAt: () => new Corosync() }, 'total'],
].filter(([system]) => HAS_JGROUPS || system !== JGROUPS)
const RUNS = ROWS.flatMap(([{ name, warmUpAt = () => 'warmUpSeconds', programAt }, order]) =>
  LOSS_PERCENTS.map(loss => ({ name, warmUp: warmUpAt(loss), order, loss, program: programAt(loss) })),
)

const jgroupsMethod = warmUpSeconds =>
  HAS_JGROUPS
    ? `JGroups runs on Java ${javaVersion()}. Without loss, it has its default settings and a warm-up of
      ${warmUpSeconds} s. Under loss, it has small datagrams and early retransmissions.`
    : ''

export default {
  roundSeconds: HAS_JGROUPS ? 410 : 160,
  // ddsperf reports once a second.
  settings: { seconds: 2, warmUpSeconds: 2, jitWarmUpSeconds: 20, jvmWarmUpSeconds: 80 },
  smoke: { seconds: 1, warmUpSeconds: 1, jitWarmUpSeconds: 1, jvmWarmUpSeconds: 1 },
  columns: Object.fromEntries(LOSS_PERCENTS.map(loss => [`loss${loss}`, `messages/s at ${loss} % loss`])),
  method: ({ seconds, warmUpSeconds, jitWarmUpSeconds, jvmWarmUpSeconds }) =>
    `Each run lasts ${seconds} s. The warm-up takes ${jitWarmUpSeconds} s for systems with a just-in-time compiler, and
    ${warmUpSeconds} s for those written in C. ${jgroupsMethod(jvmWarmUpSeconds)}`.trim(),
  async *round(settings) {
    const obstacle = whyNoNamespaces()
    if (obstacle !== undefined) throw new Error(obstacle)
    const missing = RUNS.flatMap(({ program }) => (program.isInstalled ? [] : program.packages))
    if (missing.length > 0) throw new Error(`packages are missing: ${aptLine([...new Set(missing)])}`)
    yield* await measureShuffled(RUNS, async ({ name, warmUp, order, loss, program }) => {
      program.prepare(tmpdir())
      const label = `${name} ${program.version()}, ${order}`
      const periods = { seconds: settings.seconds, warmUpSeconds: settings[warmUp] }
      return [label, { [`loss${loss}`]: await goodput(program, order.toLowerCase(), loss, periods) }]
    })
  },
}

async function goodput(program, order, lossPercent, periods) {
  const hosts = Lan.lossy(SHAPE.members, lossPercent)
  try {
    return (await program.run(SHAPE, order, periods, hosts)).messagesPerSecond
  } catch (error) {
    console.error(`${program.name} at ${lossPercent} % loss: ${error.message}`)
    return null
  } finally {
    hosts.remove()
  }
}
