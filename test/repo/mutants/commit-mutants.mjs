const SERVICE = 'src/services/transactions'
const [FAULTS, TABLE, API, MACHINES] = ['faults', 'table', 'transactions', 'machines'].map(name => [
  `test/commit/${name}.test.ts`,
])

/** Edits that break the rules of docs/internals/commit.md; see mutants.mjs. */
export const commitMutants = [
  {
    name: 'commit: sends votes that are not safe (T1)',
    file: `${SERVICE}/manager.ts`,
    find: '{ safe: true,',
    replace: '{ safe: false,',
    tests: FAULTS,
  },
  {
    name: 'commit: acts before a change is durable (T1)',
    file: `${SERVICE}/session.ts`,
    find: 'if (!this.#host.context.engine.isLogged) return act()',
    replace: 'if (this.#host) return act()',
    tests: FAULTS,
  },
  {
    name: 'commit: reports a cancellation without waiting for the table (T2)',
    file: `${SERVICE}/caller.ts`,
    find: "else this.#abort(id, ['cancelled'",
    replace: "this.#abort(id, ['cancelled'",
    tests: FAULTS,
  },
  {
    name: 'commit: expects a vote of the next incarnation (T3)',
    file: 'src/commit/table.ts',
    find: 'this.#depart(name)',
    replace: '',
    tests: TABLE,
  },
  {
    name: 'commit: aborts its parts when it is excluded (T4)',
    file: `${SERVICE}/manager.ts`,
    find: 'this.#abandoned ??=',
    replace: "for (const id of this.resource.branches.keys()) this.resource.finish(id, 'aborted')\nthis.#abandoned ??=",
    tests: FAULTS,
  },
  {
    name: 'commit: drops an outcome before the last done (T5)',
    file: 'src/commit/table.ts',
    find: 'sites.every(isDone)',
    replace: 'sites.some(isDone)',
    tests: TABLE,
  },
  {
    name: 'commit: aborts only where there was a vote (T6)',
    file: `${SERVICE}/session.ts`,
    find: 'if (!site.isDone) resource',
    replace:
      "if (!site.hasVoted && site.isGone && decision !== 'committed') this.batcher.addId('done', id)\nelse if (!site.isDone) resource",
    tests: FAULTS,
  },
  {
    name: 'commit: votes before prepare has resolved (T7)',
    file: `${SERVICE}/resource-manager.ts`,
    find: '// T7: the vote follows the handler.',
    replace: 'this.#listener.voted(id, undefined)',
    tests: API,
  },
  {
    name: 'commit: PostgreSQL ignores the tombstone (T8)',
    file: 'src/integrations/postgresql.ts',
    find: '; DELETE FROM tutti_aborted WHERE gid',
    replace: ' ON CONFLICT DO NOTHING; DELETE FROM tutti_aborted WHERE gid',
    tests: ['test/system/real/postgresql.test.ts'],
  },
  {
    name: 'commit: sends done before the handler has resolved (T9)',
    file: `${SERVICE}/resource-manager.ts`,
    find: '// T9: *done* follows the handler.',
    replace: 'this.#listener.done(id)',
    tests: FAULTS,
  },
  {
    name: 'commit: lets abort overtake prepare (T10)',
    file: `${SERVICE}/resource-manager.ts`,
    find: 'if (branch.deadlineMs === undefined) void',
    replace: 'void',
    tests: API,
  },
  {
    name: 'commit: has no time limit for prepare (T11)',
    file: `${SERVICE}/resource-manager.ts`,
    find: 'this.#arm(this.#prepareMsMax)',
    replace: '',
    tests: API,
  },
  {
    name: 'commit: accepts the precommit of a replaced leader (P1)',
    file: 'src/commit/three-phase.ts',
    find: 'rank < this.#epoch || ',
    replace: '',
    tests: MACHINES,
  },
  {
    name: 'commit: a new leader commits without precommit (P2)',
    file: 'src/commit/three-phase.ts',
    find: "this.collect('acks', 'precommit')",
    replace: "this.phase === 'states' ? this.decide('committed') : this.collect('acks', 'precommit')",
    tests: MACHINES,
  },
  {
    name: 'commit: a site with the outcome ignores precommit (P3)',
    file: 'src/commit/three-phase.ts',
    find: 'return this.output.send(from, this.decision)',
    replace: 'return',
    tests: MACHINES,
  },
]
