const tests = ['test/wire/release.test.ts', 'test/compat/too-old.test.ts']
const ADMISSION = 'src/protocol/membership/discovery/admission.ts'
const MEMBERSHIP = 'src/protocol/membership/membership.ts'

const mutant = (name, file, find, replace) => ({ name: `releases: ${name}`, file, find, replace, tests })

/** Mistakes in keeping members out whose releases are too far apart. */
export const releaseMutants = [
  mutant('admits any release', ADMISSION, 'const cause = releaseMismatchOf(profile)', 'const cause = null'),
  mutant('admits a release that is too new', 'src/wire/release.ts', '> RELEASE + 1', '> RELEASE + 2'),
  mutant(
    'closes a running member beside an outdated one',
    MEMBERSHIP,
    'if (this.#lineage === null) return this.#close(',
    'if (true) return this.#close(',
  ),
  mutant(
    'lets a first join wait',
    MEMBERSHIP,
    'if (this.#lineage === null) return this.#close(',
    'if (false) return this.#close(',
  ),
  mutant(
    'stays a silent voter of a view that it declines',
    MEMBERSHIP,
    'this.#onExcluded(closing?.decision.cut',
    'if (closing !== null) this.#onExcluded(closing?.decision.cut',
  ),
  mutant(
    'restarts with the log of an outdated server',
    MEMBERSHIP,
    'revive.view ? releaseMismatchOf',
    'false ? releaseMismatchOf',
  ),
]
