const CLIENTS = ['test/protocol/operator/client-losses.test.ts']
const OLDER_LOGS = ['test/protocol/operator/older-logs.test.ts']
const ANCESTRY = ['test/wire/ancestry.test.ts']
const NAMES = ['test/group/name-collisions.test.ts']
const EXPORT = ['test/integrations/export.test.ts']
const STATE = ['test/protocol/scenarios/stale-state.test.ts']
const ROUTER = 'src/protocol/engine/router.ts'
const BACKLOG = 'src/integrations/export/backlog.ts'

/** The rules by which an application learns of a loss, and names stay apart. */
export const silenceMutants = [
  [
    'a client drops its copy',
    'src/services/replica/copy.ts',
    'data) ? undefined : report',
    'data) ? undefined : undefined',
    CLIENTS,
  ],
  ['a client reports every new lineage', 'src/wire/reforms.ts', 'last && ancestorsFrom(last)', 'undefined', CLIENTS],
  ['a client does not name the cause', 'src/group/client-history.ts', 'this.#onLoss(view, former)', '', CLIENTS],
  ['the latest cut stands for all', 'src/wire/ancestry.ts', '(isCutThere || follows(view, earlier)) &&', '', CLIENTS],
  [
    'a log without `staleAt` has everything',
    'src/wire/ancestry.ts',
    'index <= (view.staleAt ?? 0)',
    'index <= (view.staleAt ?? Infinity)',
    ANCESTRY,
  ],
  ['a rollback may reuse the number of a view', 'src/wire/ancestry.ts', 'agreed.id <= earlier.id', 'false', OLDER_LOGS],
  ['a rollback may reuse a committed index', 'src/wire/ancestry.ts', 'index < committed', 'false', OLDER_LOGS],
  [
    'a client refuses the views after a rollback',
    'src/protocol/membership/agreement/decision-log.ts',
    ' && !entered.isClient',
    '',
    OLDER_LOGS,
  ],
  ['a copy ignores a rollback', 'src/services/replica/copy.ts', 'this.#interruption.isRolledBack || ', '', OLDER_LOGS],
  [
    'a copy ignores a short rollback',
    'src/services/replica/copy.ts',
    'data.index < this.#appliedIndex',
    'false',
    OLDER_LOGS,
  ],
  [
    'a client takes orphans for a rollback',
    'src/group/client-history.ts',
    'Math.min(durableIndex, this.#lastIndex)',
    'this.#lastIndex',
    OLDER_LOGS,
  ],
  [
    'a retry aborts a part that the group has forgotten',
    'src/services/transactions/manager.ts',
    '[...this.#losses, ...unknown]',
    'this.#losses',
    ['test/protocol/commit/stale-copies.test.ts'],
  ],
  [
    'an export trusts a snapshot without its backlog',
    BACKLOG,
    'if (this.#hasInherited && !messages',
    'if (false && !messages',
    EXPORT,
  ],
  [
    'an export skips its backlog for a later message',
    BACKLOG,
    'if (token > this.#inheritedUpTo &&',
    'if (false &&',
    EXPORT,
  ],
  [
    'a misled survivor overrules the quorum',
    'src/services/replica/directory/unstable-tails.ts',
    'this.#stableCounts.get(name) ?? version.count',
    'version.count',
    STATE,
  ],
  [
    'a safe message leaves earlier changes unstable',
    'src/services/replica/manager.ts',
    'if (safe === true) this.#tails.onStable()',
    '',
    STATE,
  ],
  ['groups with the same tag merge', ROUTER, 'if (isOfOtherGroup(body, sender.nameCheck))', 'if (false)', NAMES],
  ['a joiner waits for the other group', ROUTER, 'if (hail?.viewTag)', 'if (false)', NAMES],
  [
    'a channel may have a reserved hash',
    'src/group/group.ts',
    'isReservedTag(tag))',
    'this.#registry.has(tag))',
    NAMES,
  ],
  [
    'a full member waits for a collection',
    'src/services/memory/budget.ts',
    '    this.#provokeCollections(pools)\n',
    '',
    ['test/services/memory-budget.test.ts'],
  ],
  [
    'a suspension is no pause',
    'src/protocol/membership/failure/pauses.ts',
    ' || explains(this.lastSuspension)',
    '',
    ['test/group/exclusion-warning.test.ts'],
  ],
].map(([name, file, find, replace, tests]) => ({ name: `silence: ${name}`, file, find, replace, tests }))
