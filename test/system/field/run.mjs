// Plays all scenarios and prints a line for each: `npm run field [-- --only TEXT] [--jobs N] [--details] [--sealed]`. Needs root.
// With --details, the members of a wrong scenario follow its line. With --sealed, every group has a secret.
import { parseArgs } from 'node:util'
import { play } from '../lab/play.mjs'

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    jobs: { type: 'string', default: '3' },
    details: { type: 'boolean', default: false },
    sealed: { type: 'boolean', default: false },
  },
})
const env = {
  FULL: '1',
  FIELD_ONLY: values.only,
  FIELD_DETAILS: values.details ? '1' : '0',
  TUTTI_SECRET: values.sealed ? 'the secret of the lab' : undefined,
}
await play('field', env, `--maxConcurrency=${values.jobs}`)
