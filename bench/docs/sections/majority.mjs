import { PLATEAU_SECONDS } from '../../../build/bench/harness/throughput.js'
import { measure } from '../../majority/measure.mjs'
import { SETTINGS } from '../../stores/measure.mjs'

export default {
  setUpSeconds: 60,
  roundSeconds: 40,
  settings: {
    ...SETTINGS,
    seconds: 2,
    warmUpSeconds: PLATEAU_SECONDS,
    pauseMs: 400,
    delayMs: 200,
    failureTimeoutMs: 3_000,
    perSecond: 300,
  },
  smoke: { seconds: 0.1, warmUpSeconds: 0.1, delayMs: 20, failureTimeoutMs: 1_000 },
  columns: {
    p50Ms: 'p50, ms',
    p99Ms: 'p99, ms',
    longestMs: 'longest, ms',
    writesPerSecond: `${SETTINGS.inFlight} in flight: writes/s`,
  },
  method: ({ seconds, warmUpSeconds, pauseMs, delayMs, failureTimeoutMs, perSecond }) =>
    `After a warm-up of ${warmUpSeconds} s, the caller makes one write at a time for ${seconds} s. The third server pauses for ${pauseMs} ms in each second, or is
    ${delayMs} ms away in each direction. When its host dies, the caller starts ${perSecond} writes a second until after
    tutti's \`failureTimeoutMs\` of ${failureTimeoutMs.toLocaleString('en-US')}.`,
  warmRounds: measure,
}
