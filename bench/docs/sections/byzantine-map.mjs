import { largeMap, SIZES } from '../../byzantine-map/large-map.mjs'

const count = number => number.toLocaleString('en-US')

export default {
  roundSeconds: 36,
  // These writes are enough for two checkpoints.
  settings: { entries: 100_000, writes: 260_000 },
  smoke: { entries: 1_000, writes: 4_000, checkpointBytes: 524_288 },
  columns: {
    ratio: 'largest checkpoint ÷ data',
    stallMs: 'longest stall, ms',
    megabytes: 'peak memory, MB',
    rate: 'writes/s',
    seconds: 'join and open, s',
  },
  method: ({ entries, writes }) =>
    `One member makes ${count(writes)} writes to ${count(entries)} entries
    of ${SIZES.keyBytes + SIZES.valueBytes} B, with logs.`,
  async *round(settings) {
    const { open, unopened, restarted } = await largeMap(settings)
    yield ['has the map open', open]
    yield ['never opens it', unopened]
    yield ['restarts and opens it', restarted]
  },
}
