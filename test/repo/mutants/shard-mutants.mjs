const mutant = (name, file, find, replace, test) => ({ name, file, find, replace, tests: [test] })

const [MACHINE, TABLE] = ['src/services/machines/shards.ts', 'src/recipes/shards/table.ts']
const SHARDS = 'test/recipes/shards.test.ts'
const shards = (name, file, find, replace) => mutant(`shards: ${name}`, file, find, replace, SHARDS)
const ifAvailable = (name, find, replace) =>
  mutant(`ifAvailable: ${name}`, 'src/recipes/lock/locks.ts', find, replace, 'test/recipes/if-available.test.ts')
const meta = (name, file, find, replace) => mutant(`presence: ${name}`, file, find, replace, 'test/group/meta.test.ts')
const departure = (name, file, find, replace) =>
  mutant(`presence: ${name}`, file, find, replace, 'test/protocol/membership/departures.test.ts')

/** Mutants of shards, `ifAvailable`, metadata and the reasons for departures. */
export const shardMutants = [
  shards(
    'gives the larger shares to the workers that have least',
    MACHINE,
    'b.length - a.length',
    'a.length - b.length',
  ),
  shards(
    'lets a worker keep more than its share',
    MACHINE,
    'list.splice(shareOf(place))',
    'list.splice(shareOf(0) + 1)',
  ),
  shards(
    'starts a shard without its lock',
    'src/recipes/shards/worker.ts',
    'lockOf(name, shard)',
    'lockOf(this.#group.self.name, shard)',
  ),
  shards(
    'leaves before the work has stopped',
    'src/recipes/shards/worker.ts',
    'return ended.promise',
    'return Promise.resolve()',
  ),
  shards('keeps the shards of former members', TABLE, 'this.#reaper.watch(incarnation)', 'void incarnation'),
  shards('takes shards before it can start them', TABLE, '    await enrolment.worker.ready()\n', ''),
  shards('accepts another list in silence', TABLE, 'if (other === undefined) return', 'return'),
  ifAvailable('waits for the winner of a race', '    this.#turnAway(name, queue)\n', ''),
  ifAvailable('trusts a copy that lacks a release', '(await isConfirmed(sync())) && isTaken()', 'isTaken()'),
  ifAvailable(
    'counts the claims of former members',
    'return this.#group.view.members.some(',
    'return true || [].some(',
  ),
  departure(
    'calls a leaver graceful that has crashed',
    'src/protocol/membership/agreement/requested-changes.ts',
    'graceful = promised.filter(rank => this.#leaving.has(rank))',
    'graceful = [...this.#leaving]',
  ),
  meta('accepts metadata that changes when it is passed on', 'src/wire/meta.ts', 'encodeMeta(meta) === text && ', ''),
  meta(
    'admits metadata beyond the limit of a view',
    'src/protocol/membership/agreement/next-view.ts',
    '    .filter(takeRoom)\n',
    '',
  ),
  {
    name: 'workers: refuses the writes of work that winds down',
    file: 'src/group/wind-down.ts',
    find: 'lifecycle.stop()',
    replace: 'lifecycle.leave()',
    tests: ['test/recipes/wind-down.test.ts'],
  },
  {
    name: "workers: leaves before the leader's work has stopped",
    file: 'src/recipes/leader.ts',
    find: 'group.internals.watchTask(settled.promise, remedy)',
    replace: 'Promise.resolve()',
    tests: ['test/recipes/wind-down.test.ts'],
  },
  {
    name: 'workers: swallows a failed write',
    file: 'src/recipes/lock/candidacy.ts',
    find: "error.code !== 'ERR_TUTTI_ABORTED'",
    replace: 'false',
    tests: ['test/recipes/wind-down.test.ts'],
  },
  {
    name: 'workers: ignores the load in other sets',
    file: 'src/services/machines/shards.ts',
    find: ' || a.load - b.load',
    replace: '',
    tests: ['test/recipes/shards.test.ts'],
  },
  {
    name: 'workers: moves shards between workers that stay',
    file: 'src/services/machines/shards.ts',
    find: 'a.tier - b.tier || ',
    replace: '',
    tests: ['test/recipes/shards.test.ts'],
  },
]
