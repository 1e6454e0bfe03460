// Plays every scenario with real processes and prints a line for each: `npm run real [-- --rounds 20] [--only TEXT]`.
// With --load it runs one group at full rate instead, for --seconds 600, and checks that no member is excluded.
import { parseArgs } from 'node:util'
import { play } from '../lab/play.mjs'

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    only: { type: 'string', default: '' },
    load: { type: 'boolean', default: false },
    seconds: { type: 'string', default: '600' },
  },
})
const settings = values.load
  ? { REAL_LOAD_SECONDS: values.seconds }
  : { REAL_ROUNDS: values.rounds, REAL_ONLY: values.only }
await play(values.load ? 'load' : 'faults', { SOAK: '1', ...settings })
