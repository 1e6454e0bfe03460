const mutantsOf = (file, test) => (name, find, replace) => ({
  name: `sick: ${name}`,
  file: `src/${file}`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})

const monitor = mutantsOf('runtime/unread/monitor.ts', 'group/unread')
const subscription = mutantsOf('integrations/bus/subscription.ts', 'integrations/hung-subscriptions')
const sequencer = mutantsOf('protocol/membership/failure/sequencer-monitor.ts', 'group/slow-sequencer')
const view = mutantsOf('protocol/membership/installed-view.ts', 'protocol/majority/roll-call')
const rollCall = mutantsOf('protocol/membership/agreement/roll-call.ts', 'protocol/majority/roll-call')
const suspicions = mutantsOf('protocol/membership/failure/suspicions.ts', 'protocol/scenarios/lost-reports')

/** Mistakes in naming a sick member, and in sparing the healthy ones. */
export const sickMutants = [
  monitor('warns of a paused stream', ' && !feedsStream(reader)', ''),
  monitor('warns of a reader that has not begun', 'isBusy && progress', 'progress'),
  monitor('warns again and again', 'this.#reported.add(reader)', ''),
  subscription('skips for a reader that lags', 'this.#stuckSinceMs < HUNG_MS', 'this.#stuckSinceMs < 0'),
  subscription('hides the gap', 'hasSkipped && !this.#isEnded', 'false'),
  sequencer('blames a sequencer for which nobody waits', 'streams.index === period.index', 'false'),
  sequencer('blames the sequencer for its own distance', 'tripMs >= FACTOR *', 'tripMs >= 0 *'),
  view('delays the exclusion of a server (M7)', 'this.#voters.includes(rank) || ', ''),
  rollCall('repeats the rounds of an exclusion (M7)', '++exclusion.rounds > EXCLUSION_ROUNDS_MAX', 'false'),
  suspicions('leaves a cut-off member to the coordinator (C12)', '>= OVERDUE_MS', '>= Number.POSITIVE_INFINITY'),
]
