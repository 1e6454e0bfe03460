// How much do sick members cost the healthy ones? A healthy caller runs a feed, map writes and requests on the
// simulator. To keep the runs short, the rates are low and the window is small. It fills as fast as the usual window
// does under a feed of 64 kB a second.

import { SLOT_MS } from './faults.mjs'
import { SickGroup } from './sick-group.mjs'

export const LATE_MS = 100
/** The group may take this long to deal with the fault. */
const UNCOUNTED_MS = 60_000
const WINDOW_BYTES = 131_072
const MESSAGE_BYTES = 1_000
/** With more calls of a kind open, the next one is left out, and counts as late. */
const OPEN_MAX = 40

/** Resolves with the percentage of the slots after the first minute in which a call of the caller was late. */
export async function measure(form, fault, { seed, minutes }) {
  const { begin, count = 1, isFeedOnGroup, windowBytesMax = WINDOW_BYTES, options } = fault
  const sick = Array.from({ length: count }, (_, i) => `sick${i + 1}`)
  const sickGroup = await SickGroup.start(form, sick, seed, { ...options, limits: { windowBytesMax } })
  const { sim, members, names } = sickGroup
  const calls = callsOf(members, isFeedOnGroup)
  await sim.run(3_000)

  const around = jitter(seed)
  for (const name of sick) {
    const others = names.filter(other => other !== name)
    // The next crash may come before the process has opened its map.
    const restart = () => sickGroup.start(name).catch(() => {})
    begin({ sim, name, others, around, restart, callerBus: members.caller.bus, ...members[name] })
  }
  const isLate = await makeCalls(sim, calls, (minutes * 60_000) / SLOT_MS, around)
  await sim.close()
  const counted = isLate.slice(UNCOUNTED_MS / SLOT_MS)
  return (100 * counted.filter(Boolean).length) / counted.length
}

/** Returns a function that varies a time by up to half, in the same way for each seed. */
function jitter(seed) {
  const MODULUS = 2_147_483_647
  let state = seed + 1_000
  return ms => {
    state = (state * 48_271) % MODULUS
    return ms * (0.5 + state / MODULUS)
  }
}

/** The three kinds of calls. A message of the feed is done when the healthy worker has got it. */
function callsOf({ caller, worker }, isFeedOnGroup) {
  const arrivals = new Map()
  const arrive = ({ data }) => arrivals.get(Buffer.from(data).readUInt32BE())?.()
  worker.bus.subscribe('feed', { callback: arrive })
  worker.group.on('message', arrive)
  worker.bus.respond('price', () => 1)
  async function publish(slot) {
    const data = Buffer.alloc(MESSAGE_BYTES)
    data.writeUInt32BE(slot)
    const arrived = new Promise(resolve => arrivals.set(slot, resolve))
    await (isFeedOnGroup ? caller.group.send(data) : caller.bus.publish('feed', data))
    await arrived
  }
  return [publish, slot => caller.map.set(`key${slot % 10}`, slot), slot => caller.bus.request('price', slot)]
}

/** Resolves with a flag for each slot: whether one of its calls took too long, failed or never ended. */
async function makeCalls(sim, calls, slots, around) {
  const startMs = sim.nowMs
  const inTime = new Array(slots).fill(0)
  const open = calls.map(() => 0)
  async function make(kind, slot) {
    const atMs = sim.nowMs
    open[kind]++
    const [{ status }] = await Promise.allSettled([calls[kind](slot)])
    open[kind]--
    if (status === 'fulfilled' && sim.nowMs - atMs <= LATE_MS) inTime[slot]++
  }
  for (let slot = 0; slot < slots; slot++) {
    for (const kind of calls.keys()) if (open[kind] < OPEN_MAX) void make(kind, slot)
    await sim.run(Math.max(1, startMs + (slot + 0.5) * SLOT_MS + around(SLOT_MS / 2) - sim.nowMs))
  }
  await sim.run(LATE_MS)
  return inTime.map(count => count < calls.length)
}
