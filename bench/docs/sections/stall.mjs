import { loadsOf, measure, SIZES } from '../../stall/measure.mjs'

export default {
  setUpSeconds: 25,
  roundSeconds: 40,
  settings: SIZES,
  smoke: { ephemerals: 1_000, watchers: 10, watched: 1_000, retained: 1_000 },
  columns: {
    seconds: 'from rejoining to caught up, s',
    turnMs: 'its longest loop iteration, ms',
    othersTurnMs: "the others' longest iteration, ms",
    exclusions: 'exclusions',
  },
  method: () => 'Three processes. One is stopped with SIGSTOP until the others have excluded it and changed the data.',
  warmRounds: sizes => measure(loadsOf(sizes)),
}
