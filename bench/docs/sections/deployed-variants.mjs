import { deployedTutti, JETSTREAM, measure, SETTINGS, SMOKE } from '../../deployed/measure.mjs'
import { labelOf, requireServers } from '../../stores/stores.mjs'

/** A load that tutti is not tuned to. It runs on processes that are warm already. */
const OTHER_LOAD = { messageBytes: 3_500, perSecond: 450, inFlight: 300, warmUpSeconds: 3 }

export default {
  setUpSeconds: 170,
  roundSeconds: 42,
  settings: { ...SETTINGS, smallBytes: undefined, pacedSeconds: 2, seconds: 2, warmUpSeconds: 12 },
  smoke: SMOKE,
  columns: {
    p50Ms: 'steady rate: p50, ms',
    cpuMs: 'CPU per message, ms',
    perSecond: 'full rate: messages/s',
    pastPerSecond: 'catching up: messages/s',
  },
  method: ({ pacedSeconds, seconds, warmUpSeconds }) =>
    `The other load has messages of ${OTHER_LOAD.messageBytes.toLocaleString('en-US')} B, ${OTHER_LOAD.perSecond} a
    second at the steady rate, and ${OTHER_LOAD.inFlight} in flight at the full rate. Two deployments run at a time:
    those of the first four rows, of the next two, and of the last two. After a warm-up of ${warmUpSeconds} s, their rows
    take turns: ${pacedSeconds} s at the steady rate, and about ${seconds} s at the full rate.`,
  async *warmRounds(settings, rounds) {
    requireServers([JETSTREAM])
    const tutti = deployedTutti()
    const row = (system, variant, own) => ({ label: `${labelOf(system)}, ${variant}`, system, ...own })
    const both = (variant, own) => [tutti, JETSTREAM].map(system => row(system, variant, own))
    // Idle members take CPU time from the row that is measured, so only two deployments run at a time. Stopping the
    // idle ones with SIGSTOP is no remedy: they are slower for seconds afterwards.
    const pairs = [
      [...both('as above'), ...both('another load', OTHER_LOAD)],
      both('ten consumers', { consumers: 10 }),
      [
        row(deployedTutti({ isMulticast: true }), 'multicast'),
        row(deployedTutti({ isOrdinaryUser: true }), 'an ordinary user with 208 KiB'),
      ],
    ]
    const results = Array.from({ length: rounds }, () => [])
    for (const rows of pairs) {
      let done = 0
      for await (const round of measure(rows, settings)) {
        results[done].push(...round)
        if (++done === rounds) break
      }
    }
    yield* results
  },
}
