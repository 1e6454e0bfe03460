// What requests cost a large simulated group, in which most members neither request nor respond.
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { TopicBus } from 'tutti/bus'
import { Simulation } from 'tutti/sim'

const [RESPONDERS, CALLERS] = [3, 10]
const SETTLE_MS = 30_000

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

async function usedBytes() {
  // A collection frees array buffers only a moment later.
  for (let i = 0; i < 3; i++) await setImmediate(collectGarbage())
  const { heapUsed, arrayBuffers } = process.memoryUsage()
  return heapUsed + arrayBuffers
}

/** Yields a label and the figures of the idle group: at first, with responders, and once callers have used them. */
export async function* measure({ members, idleSeconds }) {
  const emptyBytes = await usedBytes()
  const sim = new Simulation({ seed: 1 })
  const groups = []
  for (let i = 0; i < members; i++) groups.push(await sim.join('shop', { name: `m${i}`, votersMax: 5, waiting() {} }))
  const buses = groups.map(group => new TopicBus(group))

  async function idleFigures() {
    await sim.run(SETTLE_MS)
    const before = { ...sim.traffic }
    await sim.run(idleSeconds * 1_000)
    const perSecond = counter => (sim.traffic[counter] - before[counter]) / idleSeconds
    const megabytes = ((await usedBytes()) - emptyBytes) / 1e6
    return { megabytes, packets: perSecond('packets'), kilobytes: perSecond('bytes') / 1e3 }
  }

  yield ['no requests', await idleFigures()]
  for (const bus of buses.slice(-RESPONDERS)) bus.respond('price.*', count => 3 * count)
  yield [`${RESPONDERS} responders`, await idleFigures()]
  const callers = buses.slice(-RESPONDERS - CALLERS, -RESPONDERS)
  await sim.until(Promise.all(callers.flatMap(bus => Array.from({ length: 30 }, () => bus.request('price.pear', 2)))))
  yield [`${RESPONDERS} responders and ${CALLERS} callers`, await idleFigures()]
  await sim.close()
}
