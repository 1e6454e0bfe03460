import { WRITES_PER_SECOND } from '../../size/cluster.mjs'
import { COLUMNS, measure, SETTINGS } from '../../size/measure.mjs'
import { MISSED_WRITES } from '../../size/operations.mjs'

export default {
  roundSeconds: 340,
  settings: SETTINGS,
  smoke: { sizes: [1_000], days: 5 },
  columns: COLUMNS,
  method: ({ samples }) =>
    `Three processes with the production options, under ${WRITES_PER_SECOND} writes/s. Each figure comes from
    the worst server, and turns are CPU time of its main thread. In \`exclusion\`, a server returns after missing
    ${MISSED_WRITES.toLocaleString('en-US')} writes; that exclusion is not counted. Memory is sampled in a repetition of
    the operation, with about ${samples} forced collections between turns.`,
  round: measure,
}
