import { LINK_SCENARIOS, type LinkScenario, optionsLacking, simulateLinks } from 'tutti/bench'
import { loadRelease } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { COMPARED, digestOf, measure, type Recorded, readRecords, writeRecords } from './link-records.js'
import { buildRelease, hasRelease, importRelease, RELEASES, V0_2 } from './release.js'

/** The goodput of a group of 0.2 alone. */
const RELEASED = { 'one/208K': 0.69, 'four/208K': 0.68, 'loss1/208K': 0.65 }

test.runIf(hasRelease(V0_2)).each(Object.entries(RELEASED))(
  'with an older member, %s works as well as it did in that release',
  { tags: 'slow' },
  async (name, goodput) => {
    const release = await importRelease<typeof import('tutti')>('tutti', V0_2)
    const figures = await simulateLinks(LINK_SCENARIOS.find(each => each.name === name)!, { release })
    expect(figures.goodput).toBeGreaterThan(goodput - 0.02)
    expect(figures.exclusions).toBe(0)
  },
)

describe('the recorded figures of the releases', () => {
  const { RECORD_LINKS } = process.env
  const RECORD = 'RECORD_LINKS=1 npm test -- compat/links && npm run format'

  /** Measures the releases of which `known` has no current figures. */
  async function recordOf(scenario: LinkScenario, known?: Recorded): Promise<Recorded> {
    const releases = known?.digest === digestOf(scenario) ? { ...known.releases } : {}
    for (const commit of RELEASES.filter(commit => !(commit in releases))) {
      const baseline = await loadRelease(buildRelease(commit))
      releases[commit] = optionsLacking(scenario, baseline).length > 0 ? null : await measure(scenario, baseline)
    }
    return { digest: digestOf(scenario), releases }
  }

  function isCurrent(scenario: LinkScenario): boolean {
    const recorded = readRecords()[scenario.name]
    return recorded?.digest === digestOf(scenario) && RELEASES.every(commit => commit in recorded.releases)
  }

  if (RECORD_LINKS !== undefined)
    test.each(COMPARED)('$name is recorded', async scenario => {
      const known = RECORD_LINKS === 'all' ? undefined : readRecords()[scenario.name]
      writeRecords({ ...readRecords(), [scenario.name]: await recordOf(scenario, known) })
      expect(isCurrent(scenario)).toBe(true)
    })

  test('cover every scenario as it is defined now, and every release', () => {
    expect(
      COMPARED.filter(scenario => !isCurrent(scenario)).map(({ name }) => name),
      RECORD,
    ).toEqual([])
    expect(Object.keys(readRecords()), RECORD).toEqual(COMPARED.map(({ name }) => name))
  })

  test.runIf(RELEASES.every(commit => hasRelease(commit))).each(COMPARED)(
    'are what they reach in $name with this simulator',
    { tags: 'soak' },
    async scenario => {
      expect(await recordOf(scenario), RECORD.replace('=1', '=all')).toEqual(readRecords()[scenario.name])
    },
  )
})
