const mutant = (name, file, find, replace) => ({
  name: `wind-down: ${name}`,
  file: `src/${file}.ts`,
  find,
  replace,
  tests: ['test/group/wind-down.test.ts'],
})

/** Mutants of the work that a leaving member finishes. */
export const leaveMutants = [
  mutant('aborts the locks of running handlers', 'group/wind-down', '(finishing, GRACE_MS_MAX', '([], GRACE_MS_MAX'),
  mutant('keeps the locks after a fatal error', 'group/group', 'this.#lifecycle.abort()', ''),
  mutant('ignores readers that fall behind later', 'group/wind-down', '.then(() => this.readers.catchUp())', ''),
  mutant('gives up on a reader that makes progress', 'group/reader-registry', 'reader.progress !== progress', 'false'),
  mutant('waits for the reader that awaits it', 'group/reader-registry', ' || reader === this.#caller', ''),
  mutant('waits for an abandoned generator', 'group/reader-registry', 'if (!isAbandoned)', 'if (true)'),
  mutant('gives up a slow callback in silence', 'group/reader-registry', 'isCallback ? 1 : 0', '0'),
  mutant('warns of a message that a loop has taken', 'group/reader-registry', 'isCallback ? 1 : 0', '1'),
  mutant('drops the backlog of the reader that calls it', 'group/reader-registry', ' && reader.unread === 0', ''),
  mutant(
    'ignores the messages behind a full subscription',
    'integrations/bus/subscription',
    ' || this.#feed.queue().hasUnreadMessages',
    '',
  ),
  mutant('lets a leader lead while handlers run', 'recipes/leader', 'void resignation.abort()', 'undefined'),
  mutant('waits for each hung snapshot in turn', 'services/checkpoint/snapshot-watchdog', 'this.#stallMs = 0', ''),
]
