import { tmpdir } from 'node:os'
import { whyNoNamespaces } from '../../../build/bench/harness/namespaces/availability.js'
import { Lan } from '../../../build/bench/harness/namespaces/lan.js'
import { Corosync } from '../../peers/corosync.mjs'
import { CycloneDds } from '../../peers/cyclonedds.mjs'
import { JGroups } from '../../peers/jgroups.mjs'
import { aptLine } from '../../peers/packages.mjs'
import { Tutti } from '../../peers/tutti.mjs'

const SHAPE = { members: 4, senders: 4, bytes: 1_000 }
const LOSS_PERCENTS = [0, 5]
/** A run of Corosync also starts and stops its daemons. */
const COROSYNC_EXTRA_SECONDS = 22
// Debian's JGroups dates from 2011 and would misrepresent today's.
const JGROUPS = process.env.JGROUPS_JAR ? [['tuned JGroups', new JGroups(true), 'FIFO']] : []
const PROGRAMS = [
  ['tutti', new Tutti('message'), 'FIFO'],
  ['Cyclone DDS', new CycloneDds(), 'FIFO'],
  ...JGROUPS,
  ['tutti', new Tutti('message'), 'total'],
  ['Corosync', new Corosync(), 'total'],
]

export default {
  roundSeconds: (5.5 * PROGRAMS.length + COROSYNC_EXTRA_SECONDS) * LOSS_PERCENTS.length,
  // ddsperf reports once a second.
  settings: { seconds: 2, warmUpSeconds: 2 },
  smoke: { seconds: 1, warmUpSeconds: 1 },
  columns: Object.fromEntries(LOSS_PERCENTS.map(loss => [`loss${loss}`, `messages/s at ${loss} % loss`])),
  method: ({ seconds, warmUpSeconds }) => `Each run lasts ${seconds} s after a warm-up of ${warmUpSeconds} s.`,
  async *round(periods) {
    const obstacle = whyNoNamespaces()
    if (obstacle !== undefined) throw new Error(obstacle)
    const missing = PROGRAMS.flatMap(([, program]) => (program.isInstalled ? [] : program.packages))
    if (missing.length > 0) throw new Error(`packages are missing: ${aptLine(missing)}`)
    for (const [name, program, order] of PROGRAMS) {
      program.prepare(tmpdir())
      const label = `${name} ${program.version()}, ${order}`
      for (const loss of LOSS_PERCENTS)
        yield [label, { [`loss${loss}`]: await goodput(program, order.toLowerCase(), loss, periods) }]
    }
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
