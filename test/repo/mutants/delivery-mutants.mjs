const LARGE = ['test/group/large-messages.test.ts']
const OVERLOOKED = ['test/group/overlooked-group.test.ts']
const DISCOVERY = 'src/protocol/membership/discovery'
const RESTARTED = 'src/protocol/view/restarted-messages.ts'

/** The rules by which a message arrives, or its sender is told. */
export const deliveryMutants = [
  ['every joiner restarts a large message', `${DISCOVERY}/admission.ts`, 'senders.length > 0 &&', 'false &&', LARGE],
  ['a returning member waits for a large message', `${DISCOVERY}/admission.ts`, ' && !isReturning', '', LARGE],
  [
    'a missing server waits for a large message',
    `${DISCOVERY}/admission.ts`,
    ' && !isMissingServer(claimed, profile, view)',
    '',
    LARGE,
  ],
  ['joiners wait for a stalled message', RESTARTED, 'if (bytes > message.bytes)', 'if (true)', LARGE],
  ['joiners wait for later messages too', RESTARTED, 'if (this.#hasArrived(message)) continue', '', LARGE],
  ['joiners wait for ever beside a restarting server', RESTARTED, 'PATIENCE_MS = 30_000', 'PATIENCE_MS = 1e9', LARGE],
  [
    'each visitor lets the next one restart a large message',
    RESTARTED,
    'return left.length > 0',
    'return false',
    LARGE,
  ],
  [
    'a founder leaves before a late answer',
    `${DISCOVERY}/lone-founder.ts`,
    'ANSWER_MS_MAX = 1_500',
    'ANSWER_MS_MAX = 0',
    OVERLOOKED,
  ],
].map(([name, file, find, replace, tests]) => ({ name: `delivery: ${name}`, file, find, replace, tests }))
