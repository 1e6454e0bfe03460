import { runScale, SCALE_SIZES } from '../../../build/bench/workloads/scale.js'

export default {
  isSimulated: true,
  roundSeconds: 300,
  // A thousand members would take most of half an hour.
  settings: { sizes: SCALE_SIZES.filter(members => members < 1_000), votersMax: 7 },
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
    same figures; another seed would not. \`tutti bench scale\` also runs 1,000 members.`,
  async *round(settings) {
    for (const { members, votersMax, lossless, lossy, idleBytesPerSecond, ...figures } of await runScale(settings)) {
      const rates = { lossless: lossless.messagesPerSecond, lossy: lossy.messagesPerSecond }
      const label = `${members.toLocaleString('en-US')} members, ${votersMax ?? 'all'} vote`
      yield [label, { ...figures, ...rates, idleKilobytes: idleBytesPerSecond / 1_000, reports: lossless.reports }]
    }
  },
}
