import { writeFileSync } from 'node:fs'
import { RoundTrip } from '../../src/protocol/multicast/round-trip.js'
import { SeededRandom } from '../../src/sim/random.js'
import {
  expectedNacks,
  type ReceiverTiming,
  ROUND_TRIP_MS,
  type Summary,
  SuppressionExperiment,
  summary,
  waiting,
  withoutSuppression,
} from './experiment.js'
import { curve } from './svg.js'

/**
 * Prints the tables and draws the curve of docs/internals/feedback-suppression.md. After `npm run build`:
 *
 *     node build/bench/suppression/run.js [FILE.svg]
 */
const TRIALS = 500
const SEED = 1

function table(head: string[], rows: (string | number)[][]): void {
  const cell = (value: string | number) => (typeof value === 'number' ? value.toFixed(1) : value)
  for (const row of [head, head.map(() => '---'), ...rows]) console.log(`| ${row.map(cell).join(' | ')} |`)
  console.log()
}

/** The waits of a group that has only as many receivers as are expected to lose the same packet. */
function sizedBy(losers: number): (product: RoundTrip) => ReceiverTiming {
  const random = new SeededRandom(SEED)
  const sized = new RoundTrip(losers + 1, () => random.next())
  return product => waiting(product, () => sized.backoffTrips())
}

/** The waits that RFC 5401 recommends, which the product uses before a repair for another member. */
const recommended = (product: RoundTrip): ReceiverTiming =>
  waiting(product, () => product.repairBackoffMs() / ROUND_TRIP_MS)

/** Sends a NACK without delay if no other receiver lost the previous packet that this one lost. */
function learning(product: RoundTrip): ReceiverTiming {
  let wasAlone = false
  return {
    ...waiting(product, () => (wasAlone ? 0 : product.backoffTrips())),
    learn: isShared => {
      wasAlone = !isShared
    },
  }
}

function bySize(): void {
  const sizes = [10, 30, 100, 300, 1000, 3000, 10_000]
  const measured: [number, number][] = []
  const rows = sizes.map(receivers => {
    const trials = receivers > 1000 ? TRIALS / 5 : TRIALS
    const all = summary(new SuppressionExperiment(receivers, SEED), trials, () => receivers)
    const one = summary(new SuppressionExperiment(receivers, SEED), trials, () => 1)
    const none = summary(new SuppressionExperiment(receivers, SEED, withoutSuppression), 1, () => receivers)
    measured.push([receivers, all.nacks])
    const nacks = [expectedNacks(receivers), all.nacks, `${all.nacksMax}`, `${none.nacks}`]
    return [`${receivers}`, ...nacks, all.medianRecovery, one.meanRecovery, one.medianRecovery]
  })
  console.log(
    `One packet lost, ${TRIALS} trials (${TRIALS / 5} above 1,000 receivers), round trip ${ROUND_TRIP_MS} ms:\n`,
  )
  const head = 'receivers, expected NACKs, NACKs, most, without suppression, all lose: median recovery'
  table([...head.split(', '), 'one loses: mean recovery', 'median'], rows)
  const file = process.argv[2]
  if (file !== undefined) writeFileSync(file, curve(measured, expectedNacks))
}

function bySizeOfTimers(): void {
  const receivers = 1000
  const losers = [1, 10, 100, 1000]
  const row = (name: string, timingOf?: (product: RoundTrip) => ReceiverTiming) => {
    const results = losers.map(count =>
      summary(new SuppressionExperiment(receivers, SEED, timingOf), TRIALS / 5, () => count),
    )
    return [name, results[0].meanRecovery, ...results.map(({ nacks }) => nacks)]
  }
  const rows = [10, 100].map(expected => row(`for ${expected} losers`, sizedBy(expected)))
  console.log(`${receivers} receivers, waits that fit the expected number of receivers that lose the packet:\n`)
  table(
    ['waits', 'one loses: mean recovery', ...losers.map(count => `NACKs if ${count} lose`)],
    [...rows, row('for the group (the product)'), row('RFC 5401, K = 4', recommended)],
  )
}

function byExperience(): void {
  const rows: (string | number)[][] = []
  for (const receivers of [20, 100]) {
    for (const everyLosses of [0, 100, 10, 2]) {
      const losersOf = (trial: number) => (everyLosses > 0 && trial % everyLosses === 0 ? receivers : 1)
      const run = (timingOf?: (product: RoundTrip) => ReceiverTiming): Summary =>
        summary(new SuppressionExperiment(receivers, SEED, timingOf), 4 * TRIALS, losersOf)
      const product = run()
      const learnt = run(learning)
      const shared = everyLosses === 0 ? 'none' : `1 in ${everyLosses}`
      const figures = [product, learnt].flatMap(({ nacks, nacksMax, meanRecovery }) => [
        nacks,
        `${nacksMax}`,
        meanRecovery,
      ])
      rows.push([`${receivers}`, shared, ...figures])
    }
  }
  console.log('No wait for a receiver that alone lost its previous lost packet:\n')
  const figures = ['NACKs a loss', 'most', 'mean recovery']
  table(['receivers', 'losses shared by all', ...figures, ...figures.map(figure => `learning: ${figure}`)], rows)
}

bySize()
bySizeOfTimers()
byExperience()
