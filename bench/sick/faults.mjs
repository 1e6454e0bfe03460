/** The interval at which the healthy members publish, write and request. */
export const SLOT_MS = 250

const forever = () => new Promise(() => {})

const subscriber =
  (callback, highWaterMark = 20) =>
  ({ sim, bus }) =>
    bus.subscribe('feed', { highWaterMark, callback: () => callback(sim) })

const stalls =
  (stallMs, everyMs) =>
  async ({ sim, name, around }) => {
    for (;;) {
      await sim.sleep(around(everyMs - stallMs))
      sim.pause(name, stallMs)
      await sim.sleep(stallMs)
    }
  }

const crashes =
  isSilent =>
  async ({ sim, name, around, restart }) => {
    for (;;) {
      await sim.sleep(around(3_000))
      sim.crash(name, { isSilent })
      await sim.sleep(around(2_000))
      if (isSilent) sim.power(name, true)
      restart()
    }
  }

const impaired =
  impairment =>
  ({ sim, name, others }) => {
    for (const other of others) {
      sim.impair(impairment, { from: name, to: other })
      sim.impair(impairment, { from: other, to: name })
    }
  }

async function flap({ sim, name, around }) {
  for (;;) {
    await sim.sleep(around(5_000))
    const mend = sim.partition([name])
    await sim.sleep(around(4_000))
    mend()
  }
}

/** The calls of the hung handler are not measured. */
async function hangInHandler({ sim, bus, callerBus }) {
  bus.respond('report', forever)
  for (; ; await sim.sleep(1_000)) callerBus.request('report', 1).catch(() => {})
}

/**
 * What can be wrong with a member. `begin` runs once at each of the `count` sick members. `needsLog` limits a fault to
 * servers, and `isFeedOnGroup` moves the feed from the bus to `group.send`.
 */
export const FAULTS = {
  none: { title: 'Nothing', begin() {} },
  'hung-subscriber': { title: 'A subscriber hangs', begin: subscriber(forever) },
  'slow-subscriber': {
    title: 'A subscriber reads at half the rate of the feed',
    begin: subscriber(sim => sim.sleep(2 * SLOT_MS)),
  },
  // This reader frees a quarter of the window within the failure timeout, as it would under a feed of 500 kB a second.
  'slow-subscriber-fast-feed': {
    title: 'A subscriber reads at half the rate of a fast feed',
    windowBytesMax: 16_384,
    begin: subscriber(sim => sim.sleep(2 * SLOT_MS), 4),
  },
  'slow-subscriber-excluded': {
    title: 'The same, with `slowMember` set to 3 s',
    windowBytesMax: 16_384,
    options: { slowMember: { afterMs: 3_000, then: 'exclude' } },
    begin: subscriber(sim => sim.sleep(2 * SLOT_MS), 4),
  },
  'slow-subscriber-dropping': {
    title: "The same, with `overflow: 'drop-oldest'` instead",
    windowBytesMax: 16_384,
    begin: ({ sim, bus }) =>
      bus.subscribe('feed', { highWaterMark: 4, overflow: 'drop-oldest', callback: () => sim.sleep(2 * SLOT_MS) }),
  },
  'hung-loop': {
    title: 'A loop over the group hangs',
    isFeedOnGroup: true,
    async begin({ group }) {
      for await (const event of group) if (event.type === 'message') await forever()
    },
  },
  'hung-watcher': {
    title: "A map's watcher hangs",
    async begin({ map }) {
      for await (const _ of map.watch()) await forever()
    },
  },
  'hung-handler': { title: 'A handler of another topic hangs', begin: hangInHandler },
  'hung-twin': { title: 'A handler of the same topic hangs', begin: ({ bus }) => bus.respond('price', forever) },
  'stalls-300ms': { title: 'It stalls for 0.3 s in every second', begin: stalls(300, 1_000) },
  'stalls-1s': { title: 'It stalls for 1 s in every 3', begin: stalls(1_000, 3_000) },
  'stalls-4s': { title: 'It stalls for 4 s in every 10', begin: stalls(4_000, 10_000) },
  killed: { title: 'It is killed every 5 s', begin: crashes(false) },
  crashes: { title: 'Its host crashes every 5 s', begin: crashes(true) },
  'loss-20': { title: 'Its link loses 20 %', begin: impaired({ loss: 0.2 }) },
  'loss-50': { title: 'Its link loses 50 %', begin: impaired({ loss: 0.5 }) },
  flapping: { title: 'Its link is down for 4 s in every 9', begin: flap },
  deaf: { title: 'It receives nothing', begin: ({ sim, name, others }) => others.map(other => sim.cut(other, name)) },
  mute: { title: 'It can send nothing', begin: ({ sim, name, others }) => others.map(other => sim.cut(name, other)) },
  'deaf-to-caller': { title: 'It does not hear the caller', begin: ({ sim, name }) => sim.cut('caller', name) },
  far: { title: 'Its round trip takes 200 ms', begin: impaired({ delayMs: [100, 100] }) },
  'slow-disk': {
    title: 'Its disk takes 0.5 s for each write',
    needsLog: true,
    begin: ({ sim, name }) => Object.assign(sim.disk(name, 'data'), { delayMs: 500 }),
  },
  'hung-disk': { title: 'Its disk hangs', needsLog: true, begin: ({ sim, name }) => sim.disk(name, 'data').hang() },
  'three-hung-subscribers': {
    title: 'Three members have a subscriber that hangs',
    count: 3,
    begin: subscriber(forever),
  },
  'three-stall-1s': { title: 'Three members stall for 1 s in every 3', count: 3, begin: stalls(1_000, 3_000) },
  'three-stall-4s': { title: 'Three members stall for 4 s in every 10', count: 3, begin: stalls(4_000, 10_000) },
  'three-crash': { title: 'The hosts of three members crash every 5 s', count: 3, begin: crashes(true) },
}
