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

/** Mutants of the rules by which a message is kept once its `send` has resolved. */
export const sendMutants = [
  durable('waits for no disk by default', 'group/messenger', 'isLogged && this.#isReadFromLog', 'isLogged && false'),
  durable('is accepted on any channel', 'group/messenger', '&& !this.#isReadFromLog', '&& false'),
  durable('does not delay a member that leaves', 'services/durability', 'this.sends.leave(done)', 'done()'),
  late('misses the messages of a state', 'runtime/event-queue', "buildsState ? 'kept' : 'wait'", "'wait'"),
  late('is not reported', 'runtime/event-queue', '        this.#watchKept()\n', ''),
  exported('skips a message in silence', 'integrations/export/index', 'return this.#onSkipped(from)', 'return'),
  exported('begins after the unread messages', 'runtime/event-queue', 'feed([tap], this.#held, this.#head)', ''),
]
