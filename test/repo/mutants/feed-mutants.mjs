/** Edits that break the reading of a group's history; see mutants.mjs. */
const mutant = (name, file, find, replace, test) => ({
  name: `history: ${name}`,
  file: `src/${file}.ts`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})
const [ARCHIVE, SUBSCRIPTIONS] = ['log/archive', 'services/feed/subscriptions']

export const feedMutants = [
  mutant(
    'a reader gets messages that are not durable',
    'services/feed/service',
    'Math.min(this.#durability.index, this.#index)',
    'this.#index',
    SUBSCRIPTIONS,
  ),
  mutant(
    'a reader uses its tail in spite of a hole',
    'services/feed/follower',
    ' && this.#readTo!.index >= tail.after',
    '',
    SUBSCRIPTIONS,
  ),
  mutant(
    'a server takes any cursor for one of its history',
    'services/feed/page-reader',
    '(await archive.has({ tag: start[1], index: start[2] })) ? start[2] : undefined',
    'start[2]',
    SUBSCRIPTIONS,
  ),
  mutant(
    'a cut leaves its messages in the archive',
    'log/archive/span-index',
    'span.last = Math.min(span.last, index)',
    'span.last += 0',
    ARCHIVE,
  ),
  mutant(
    'a start at a time skips messages that have expired',
    'log/archive/archive',
    'index >= (this.extent?.index ?? Number.POSITIVE_INFINITY) ? index : undefined',
    'Math.max(index, this.extent?.index ?? 0)',
    ARCHIVE,
  ),
  mutant(
    'a returning server gets a checkpoint',
    'services/transfer/log-sender',
    'archive === undefined || roomBytes <= 0',
    'archive === undefined || roomBytes >= 0',
    'services/feed/returning-servers',
  ),
]
