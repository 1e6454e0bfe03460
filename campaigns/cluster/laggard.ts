import type { SeededRandom } from '../../src/sim/random.js'
import type { TraceLine } from '../../src/sim/trace.js'
import type { SimCluster } from './cluster.js'
import type { HostProcess } from './process.js'
import { probeChannelOf, type TimedWrite } from './progress.js'

export const TROUBLES = ['pauses', 'a long delay', 'a dead host', 'a slow disk'] as const
export type Trouble = (typeof TROUBLES)[number]

const LAG_MS = 300
const TROUBLE_MS = 3_000
const LOOK_MS = 10
const PACKET_BYTES = 1_400

/** Times the writes of the other members. The applications rest, and no writer fills half its window. */
export async function timeWritesBeside(
  cluster: SimCluster,
  laggard: string,
  trouble: Trouble,
  random: SeededRandom,
): Promise<void> {
  const { sim } = cluster
  const writers = cluster.processes.filter(({ host }) => host !== laggard)
  const waiting = new Map<HostProcess, TimedWrite>()
  const changes = new ViewChanges(cluster, writers)
  const hasRoom = ({ id, options }: HostProcess): boolean => {
    const packets = cluster.timedWrites.filter(({ process }) => process === id).length
    return packets * PACKET_BYTES < (options.limits?.windowBytesMax ?? Infinity) / 2
  }
  const end = afflict(cluster, laggard, trouble)
  for (let ms = 0; ms < TROUBLE_MS; ms += LOOK_MS) {
    const writer = random.pick(writers)
    if (!waiting.has(writer) && hasRoom(writer) && random.chance(0.3)) {
      const write = { process: writer.id, atMs: sim.nowMs, trouble, stallMs: 0 }
      cluster.timedWrites.push(write)
      waiting.set(writer, write)
      probeChannelOf(writer)
        .send('')
        .then(() => writer.group!.internals.durability!.confirm())
        .then(
          () => waiting.delete(writer),
          error => cluster.timeline.onFailed(writer.id, error),
        )
    }
    await sim.run(LOOK_MS)
    if (!changes.pollUnderWay()) for (const write of waiting.values()) write.stallMs += LOOK_MS
  }
  end()
  await sim.run(LAG_MS)
}

/** Returns a function that ends the trouble. */
function afflict(cluster: SimCluster, host: string, trouble: Trouble): () => void {
  const { sim } = cluster
  switch (trouble) {
    case 'pauses':
      for (let ms = 0; ms < TROUBLE_MS; ms += 1_000) sim.at(sim.nowMs + ms, () => cluster.pause(host, LAG_MS))
      return () => {}
    case 'a long delay':
      for (const scope of [{ from: host }, { to: host }]) sim.impair({ delayMs: [LAG_MS / 2, LAG_MS / 2] }, scope)
      return () => cluster.heal()
    case 'a dead host':
      cluster.crash([host], { losesPower: true })
      return () => cluster.start([host])
    case 'a slow disk':
      return cluster.slowDisks([host], LAG_MS)
  }
}

/** A view is changing from the first promise about its successor until all writers have installed a later one. */
class ViewChanges {
  readonly #trace: readonly TraceLine[]
  readonly #writers: readonly HostProcess[]
  readonly #closedTags = new Set<number>()
  readonly #firstId: number
  #read: number

  constructor({ sim }: SimCluster, writers: readonly HostProcess[]) {
    this.#trace = sim.trace
    this.#writers = writers
    this.#read = sim.trace.length
    this.#firstId = writers[0].group!.view.id
  }

  pollUnderWay(): boolean {
    for (const line of this.#trace.slice(this.#read))
      if ('event' in line && line.event === 'promised') this.#closedTags.add(line.tag)
    this.#read = this.#trace.length
    return this.#writers.some(({ group }) => group!.view.id < this.#firstId + this.#closedTags.size)
  }
}
