const tests = ['test/protocol/scenarios/outages.test.ts']
const QUORUM_LOSS = 'src/protocol/membership/quorum/quorum-loss.ts'
const PRECEDENCE = 'src/protocol/membership/quorum/precedence.ts'
const CHOICE = 'src/protocol/membership/choice.ts'
const ADMISSION = 'src/protocol/membership/discovery/admission.ts'

const mutant = (name, file, find, replace) => ({ name: `outages: ${name}`, file, find, replace, tests })

/** Mistakes in the recovery of groups without logs, and in merges. */
export const outageMutants = [
  mutant(
    'survivors keep their lineage',
    'src/protocol/membership/installed-view.ts',
    'next: forSurvivors(',
    'next: (next => next)(',
  ),
  mutant(
    'an excluded member trusts the cut of survivors',
    'src/protocol/membership/membership.ts',
    'installed.view.lineage ? cut : null',
    'installed.view.lineage ? cut : cut',
  ),
  mutant(
    'survivors forget the tags of their tells',
    'src/protocol/engine/direct-streams.ts',
    'this.#metIn.get(incarnation) ?? ',
    '',
  ),
  mutant('keeps a provisional lineage beside a survivor', CHOICE, '!!s.beacon.survivor', 'false'),
  mutant('takes a silent voter for dead', QUORUM_LOSS, 'this.#silent(nowMs).length === 0 && ', ''),
  mutant('continues with too few processes', QUORUM_LOSS, ' && this.#areEnough(nowMs)', ''),
  mutant('waits beside a lighter group that runs', QUORUM_LOSS, "this.#seen.has('lighter group', nowMs)", 'false'),
  mutant('counts joiners that never vote', QUORUM_LOSS, " || decodeProfile(join.profile).role === 'non-voter'", ''),
  mutant('ignores a survivor of a later view', QUORUM_LOSS, '(a.view ?? 0) - (b.view ?? 0) ||', ''),
  mutant(
    'ignores a survivor that has delivered more',
    QUORUM_LOSS,
    '(a.survivor?.index ?? 0) - (b.survivor?.index ?? 0) ||',
    '',
  ),
  mutant('lets a name prove a death', QUORUM_LOSS, 'returned = this.#areOnlyWitnessesLeft ?', 'returned = true ?'),
  mutant(
    'counts a joiner again in its lineage',
    'src/protocol/membership/quorum/census.ts',
    'this.#countsFromMs = nowMs',
    '{}',
  ),
  mutant(
    'hides a possible loss',
    'src/protocol/membership/membership.ts',
    "if (isStale) this.#effects.warn({ type: 'stale', as: 'survivor'",
    "if (false) this.#effects.warn({ type: 'stale', as: 'survivor'",
  ),
  mutant(
    'grants a lease in a provisional lineage',
    'src/protocol/membership/leases/leadership.ts',
    'if (this.#view.expect > 0) return',
    'if (false) return',
  ),
  mutant(
    'writes before a former member is back',
    'src/services/replica/directory/directory-locator.ts',
    'awaitsFormer ||',
    '',
  ),
  mutant('confirms writes in a provisional lineage', 'src/services/replica/manager.ts', ' && agreed.expect === 0', ''),
  mutant('admits a client to a provisional lineage', ADMISSION, 'if (isProvisional(installed) &&', 'if (false &&'),
  mutant('forgets its expect after an exclusion', ADMISSION, '      expect,\n', 'expect: lineage ? 0 : expect,\n'),
  mutant('moves to a lighter lineage', CHOICE, 's => stateLead(s) > 0', '() => false'),
  mutant('waits for a voter that has lost a merge', CHOICE, "seen.has('voter elsewhere', nowMs)", 'false'),
  mutant('keeps a group without logs beside logged messages', CHOICE, ' || !s.view.logged', ''),
  mutant('ignores weight in a merge', PRECEDENCE, '(areForks(a, b) ? 0 : compareWeight(a, b)) ||', ''),
  mutant('weighs a side against the primary one', PRECEDENCE, 'areForks(a, b) ? 0', 'false ? 0'),
  mutant('forgets the weight of earlier views', PRECEDENCE, 'view.weight ?? 0', '0'),
  mutant('prefers weight to the changes of a majority', PRECEDENCE, '    compareConfirmed(a, b) ||\n', ''),
  mutant('weighs a lineage that states no weight', PRECEDENCE, '!= null && b.substance', '!= null || b.substance'),
]
