import { runScale, SCALE_SIZES } from '../../../build/bench/workloads/scale.js'

export default {
  isSimulated: true,
  roundSeconds: 1_800,
  settings: { sizes: SCALE_SIZES, votersMax: 7 },
  smoke: { sizes: [10] },
  columns: {
    startMs: 'start, ms',
    idlePacketsPerSecond: 'idle packets/s',
    idleKilobytes: 'idle kB/s',
    reports: 'reports per message',
    lossless: 'messages/s',
    lossy: 'at 1 % loss',
    viewChangeMs: 'new view, ms',
  },
  method:
    () => `The figures come from one seed. Time is simulated, so more rounds or another machine would give exactly the
    same figures; another seed would not.`,
  async *round(settings) {
    for (const { members, votersMax, lossless, lossy, idleBytesPerSecond, ...figures } of await runScale(settings)) {
      const rates = { lossless: lossless.messagesPerSecond, lossy: lossy.messagesPerSecond }
      const label = `${members.toLocaleString('en-US')} members, ${votersMax ?? 'all'} vote`
      yield [label, { ...figures, ...rates, idleKilobytes: idleBytesPerSecond / 1_000, reports: lossless.reports }]
    }
  },
}
