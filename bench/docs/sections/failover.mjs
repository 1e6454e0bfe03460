import { runW4 } from 'tutti/bench'

export default {
  roundSeconds: 13,
  columns: { viewMs: 'all have the new view, ms', votersMs: 'joiners vote, ms', gapMs: 'longest gap, ms' },
  method: () => 'Each round takes a new group through all events.',
  async *round() {
    const { quietGapMs, failovers } = await runW4({ repetitions: 1 })
    yield ['no event', { gapMs: quietGapMs.median }]
    for (const { event, runs } of failovers) yield [event, runs[0]]
  },
}
