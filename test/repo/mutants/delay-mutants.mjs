const tests = ['test/protocol/scenarios/stable-delays.test.ts', 'test/protocol/multicast/hearsay.test.ts']
const STREAMS = 'view/view-streams.ts'
const HEARSAY = 'multicast/hearsay.ts'
const SECTIONS = 'view/sections/section-reports.ts'

const mutant = (name, file, find, replace) => ({
  name: `delays: ${name}`,
  file: `src/protocol/${file}`,
  find,
  replace,
  tests,
})

/** Mistakes that cost a stable group time or bytes. */
export const delayMutants = [
  mutant('never asks the sequencer', 'view/reports.ts', 'report(safe.asks)', 'report(false)'),
  mutant('never repeats a report', 'view/reports.ts', 'if (isSafeReport) this', 'if (isSafeReport && !safe.asks) this'),
  mutant('never repeats an announcement', 'view/ack-aggregator.ts', ' || this.#isMissed[origin]', ''),
  mutant(
    'lets no follower ask',
    SECTIONS,
    '!this.#isFollower || this.#safe.intervalMs < STATUS_MS',
    '!this.#isFollower',
  ),
  mutant('lets a feed postpone the request', SECTIONS, 'safeDelivered > this.#safeDelivered', 'delivery.hasSafeNews'),
  mutant(
    'does not report for its own causal packet',
    'view/ordered-delivery.ts',
    'isSafe && order === CAUSAL',
    'false',
  ),
  mutant('learns nothing from an order run', STREAMS, 'this.#stability.onReport(0, rank, seq)', ''),
  mutant('does not probe a closed window', STREAMS, 'out.awaitsReports &&', 'out.isFlowHeld &&'),
  mutant('believes every report', STREAMS, 'if (environment.hasPeers)', 'if (false)'),
  mutant('believes every repair', STREAMS, '!this.contacts.isFrom(rank, from)', 'false'),
  mutant('answers no query', STREAMS, 'this.#answerQueries()', ''),
  mutant('keeps asking a silent origin', HEARSAY, 'this.#silentOrigins.add(origin)', ''),
  mutant('never asks an origin that was silent', HEARSAY, 'this.#silentOrigins.delete(origin)', ''),
  mutant('repeats a query without a back-off', HEARSAY, 'Math.max(tripMs, nowMs - doubt.sinceMs)', 'tripMs'),
  mutant('waits a heartbeat for a stalled origin', HEARSAY, 'PATIENCE_MS_MIN = 30', 'PATIENCE_MS_MIN = 250'),
  mutant('ignores the copies that wait at the origin', HEARSAY, 'missing * this.#bytesPerPacket', '0'),
  mutant('repeats a repair for all peers', 'multicast/repair.ts', 'this.#sendsCopies &&', 'false &&'),
  mutant('ignores the copies of the first window', 'congestion/path.ts', ' / copies', ''),
  mutant('ignores the round trip for the first window', 'congestion/path.ts', '!this.isMeasured &&', 'false &&'),
  mutant('pads a short train', 'view/send-stream.ts', '(isLocal ||', '(true ||'),
  mutant('reports on every part of a message', 'view/send-stream.ts', 'isContinued && at < data.length', 'false'),
  mutant('delays the report on the last part', 'view/send-stream.ts', 'isContinued && at < data.length', 'isContinued'),
  mutant('ends short trains at full speed', 'view/send-stream.ts', '|| isAtFullSpeed ||', '||'),
]
