import { loadRelease } from 'tutti/sim'
import { describe, expect, test, vi } from 'vitest'
import { THIS_RELEASE } from '../../../src/sim/release.js'
import { buildRelease, hasRelease, type Release, ROOT, V0_5, V0_6 } from '../release.js'
import { ACCEPTED, type Accepted } from './accepted.js'
import { Deployment } from './deployment.js'
import { REAL_PROGRAMS } from './real-programs.js'
import {
  COMPARED,
  type Counts,
  digestOfPrograms,
  objectionsTo,
  type Recorded,
  readRecords,
  writeRecords,
} from './records.js'
import { SIMULATED_PROGRAMS } from './simulated-programs.js'

const PROGRAMS = Object.keys({ ...SIMULATED_PROGRAMS, ...REAL_PROGRAMS })
const RECORD = 'FULL=1 RECORD_EVERYDAY=1 npm test -- compat/everyday && npm run format'

/** @param commit  Default: the current code */
async function measure(program: string, commit?: Release): Promise<Counts> {
  if (program in REAL_PROGRAMS) return REAL_PROGRAMS[program](commit ? buildRelease(commit) : ROOT)
  const sim = new Deployment(commit ? await loadRelease(buildRelease(commit)) : THIS_RELEASE)
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  try {
    await SIMULATED_PROGRAMS[program](sim)
    return { ...sim.counts, warnings: warn.mock.calls.length }
  } finally {
    warn.mockRestore()
  }
}

async function recordOf(program: string): Promise<Recorded> {
  const recorded: Recorded = {}
  for (const commit of COMPARED) recorded[commit] = await measure(program, commit)
  return recorded
}

if (process.env.RECORD_EVERYDAY !== undefined)
  test('the releases are recorded', { tags: 'slow', timeout: 900_000 }, async () => {
    const programs: Record<string, Recorded> = {}
    for (const program of PROGRAMS) programs[program] = await recordOf(program)
    writeRecords(programs)
    expect(readRecords().programs).toEqual(programs)
  })

test.each(PROGRAMS)('%s costs at most a quarter more than in the best release', { tags: 'slow' }, async program => {
  const objections = objectionsTo(program, await measure(program), readRecords().programs[program], ACCEPTED)
  expect(objections, 'fix it, or give the reason in accepted.ts').toEqual([])
})

describe('the records', () => {
  test('cover the programs as they are now, and every release since 0.5', () => {
    const { digest, programs } = readRecords()
    expect([digest, Object.values(programs).map(Object.keys)], RECORD).toEqual([
      digestOfPrograms(),
      PROGRAMS.map(() => COMPARED),
    ])
  })

  test.runIf(COMPARED.every(commit => hasRelease(commit))).each(Object.keys(SIMULATED_PROGRAMS))(
    'are what %s costs the releases with this simulator',
    { tags: 'soak' },
    async program => {
      expect(await recordOf(program), RECORD).toEqual(readRecords().programs[program])
    },
  )
})

const PARITY: Accepted = { program: 'feed', count: 'datagrams', most: 1_500, reason: 'Parity' }

test.each([
  [{ datagrams: 1_250, warnings: 0 }, [], 0],
  [{ datagrams: 1_251, warnings: 1 }, [], 2],
  [{ unrecorded: 0 }, [], 1],
  [{ datagrams: 1_500 }, [PARITY], 0],
  [{ datagrams: 1_501 }, [PARITY], 1],
  [{ datagrams: 1_500 }, [{ ...PARITY, reason: '' }], 1],
  [{ datagrams: 1_500 }, [{ ...PARITY, program: 'games' }], 1],
  [{ warnings: 1 }, [PARITY], 1],
])('%j with the accepted costs %j meets %i objections', (counts, accepted, objections) => {
  const recorded = { [V0_5]: { datagrams: 1_000, warnings: 2 }, [V0_6]: { datagrams: 2_000, warnings: 0 } }
  expect(objectionsTo('feed', counts, recorded, accepted)).toHaveLength(objections)
})
