const within = (subject, test) => (name, file, find, replace) => ({
  name: `${subject}: ${name}`,
  file: `src/${file}.ts`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})

const durable = within('durable send', 'group/durable-sends')
const late = within('late listener', 'group/late-listeners')
const exported = within('export', 'integrations/export')
const behind = within('export', 'integrations/export-history')
const upgraded = within('export', 'compat/exports')
const BACKLOG = 'integrations/export/backlog'

/** Mutants of the rules by which a message is kept once its `send` has resolved. */
export const sendMutants = [
  durable('waits for no disk by default', 'group/messenger', 'isLogged && this.#isReadFromLog()', 'isLogged && false'),
  durable('is accepted on any channel', 'group/messenger', '&& !this.#isReadFromLog()', '&& false'),
  durable('does not delay a member that leaves', 'services/durability', 'this.sends.leave(done)', 'done()'),
  late('misses the messages of a state', 'runtime/event-queue', "buildsState ? 'kept' : 'wait'", "'wait'"),
  late('is not reported', 'runtime/event-queue', '        this.#watchKept()\n', ''),
  exported('skips a message in silence', 'integrations/export/index', 'return this.#onSkipped(from)', 'return'),
  exported('begins after the unread messages', 'runtime/event-queue', 'feed([tap], this.#held, this.#head)', ''),
  behind('skips the hole', 'integrations/export/index', 'this.#isLogged ? this.#backlog.hole : undefined', 'undefined'),
  behind('leaves the hole out of a snapshot', BACKLOG, '[after, upTo, this.lost,', '[0n, 0n, this.lost,'),
  behind('misses what was trimmed while it was closed', BACKLOG, 'upTo: trimmed', 'upTo: 0n'),
  behind(
    'skips expired messages in silence',
    'integrations/export/history-reader',
    'Skipped = true',
    'Skipped = false',
  ),
  behind('continues behind lost entries', 'integrations/export/index', '!this.#stream.isLastExact ||', 'true ||'),
  exported('takes a skip for an entry', BACKLOG, 'token\n    this.pass(token)', 'token\n    this.store(token)'),
  upgraded('trusts a full backlog of the previous release', BACKLOG, 'size => size > room', '() => false'),
  upgraded('trusts a writer of the previous release', 'integrations/export/index', '(mayWriterSkip &&', '(false &&'),
]
