const mutant = (name, file, find, replace, test) => ({
  name: `restarts: ${name}`,
  file: `src/${file}`,
  find,
  replace,
  tests: [`test/${test}.test.ts`],
})

/** Edits that break the rules for re-forms, first starts, slow restarts and broken links; see mutants.mjs. */
export const restartMutants = [
  mutant(
    'a merge ignores re-forms',
    'protocol/membership/quorum/precedence.ts',
    '? 0 : a - b',
    '? 0 : 0',
    'protocol/recovery/reforms',
  ),
  mutant(
    'a re-form counts without a write',
    'wire/reforms.ts',
    ' && writeIndex > reformedAt',
    '',
    'protocol/recovery/reforms',
  ),
  mutant(
    'a re-form counts without its voters',
    'wire/reforms.ts',
    ' && !lacksVoters(view)',
    '',
    'protocol/recovery/reforms',
  ),
  mutant(
    'a deaf log keeps its turn',
    'protocol/membership/restart/founder-choice.ts',
    'nowMs >= this.#turn.untilMs',
    'nowMs < 0',
    'protocol/recovery/slow-restarts',
  ),
  mutant(
    'a ballot never gets more time',
    'protocol/membership/restart/group-restart.ts',
    '2 * this.#ballotMs',
    'this.#ballotMs',
    'protocol/recovery/slow-restarts',
  ),
  mutant(
    'a blank log founds a group of its old origin',
    'protocol/membership/membership.ts',
    '{ ...view, origin: view.lineage }',
    'view',
    'protocol/recovery/first-starts',
  ),
  mutant(
    'a log that has voted for an established view is blank',
    'protocol/membership/restart/restart-rules.ts',
    ' && vote?.value.expect !== 0',
    '',
    'protocol/recovery/first-starts',
  ),
  mutant(
    'a log without messages defers to waiting members without logs',
    'protocol/membership/discovery/discovery.ts',
    "this.#seen.note('group without logs', nowMs)",
    '',
    'protocol/recovery/durable-sends',
  ),
  mutant(
    'a log ignores the refusals of its own group',
    'protocol/membership/discovery/discovery.ts',
    ' && !isCoordinator',
    '',
    'protocol/recovery/removed-messages',
  ),
  mutant(
    'an outbid coordinator waits for a proposer that it cannot hear',
    'protocol/membership/agreement/view-agreement.ts',
    'this.#outbidBy = ballot',
    '',
    'protocol/recovery/broken-links',
  ),
  {
    name: 'restarts: goes on although a re-formed group has sent an invitation',
    file: 'src/protocol/membership/restart/group-restart.ts',
    find: 'if (lineage === this.#self.view.lineage) return',
    replace: 'if (true) return',
    tests: ['test/protocol/recovery/reforms.test.ts'],
  },
]
