import { expect, test, vi } from 'vitest'
import { loadRelease, THIS_RELEASE } from '../../../src/sim/release.js'
import { buildRelease, ROOT } from '../release.js'
import { ACCEPTED, type Accepted } from './accepted.js'
import { Deployment } from './deployment.js'
import { REAL_PROGRAMS } from './real-programs.js'
import { bestOf, type Counts, digestOfPrograms, objectionsTo, readRecords, writeRecords } from './records.js'
import { SIMULATED_PROGRAMS } from './simulated-programs.js'

const PROGRAMS = Object.keys({ ...SIMULATED_PROGRAMS, ...REAL_PROGRAMS })
const RECORD = 'FULL=1 RECORD_EVERYDAY=1 npm test -- compat/everyday && npm run format'

/** @param release  the directory of its build. Default: the current code */
async function measure(program: string, release?: string): Promise<Counts> {
  if (program in REAL_PROGRAMS) return REAL_PROGRAMS[program](release ?? ROOT)
  const sim = new Deployment(release ? await loadRelease(release) : THIS_RELEASE)
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  try {
    await SIMULATED_PROGRAMS[program](sim)
    return { ...sim.counts, warnings: warn.mock.calls.length }
  } finally {
    warn.mockRestore()
  }
}

if (process.env.RECORD_EVERYDAY !== undefined)
  test('the previous release is recorded', { tags: 'slow', timeout: 900_000 }, async () => {
    const known = process.env.RECORD_EVERYDAY === 'anew' ? {} : readRecords().programs
    const programs: Record<string, Counts> = {}
    for (const program of PROGRAMS)
      programs[program] = bestOf(await measure(program, buildRelease()), known[program] ?? {})
    writeRecords(programs)
    expect(readRecords().programs).toEqual(programs)
  })

test.each(PROGRAMS)('%s costs at most a quarter more than in the best release', { tags: 'slow' }, async program => {
  const objections = objectionsTo(program, await measure(program), readRecords().programs[program], ACCEPTED)
  expect(objections, 'fix it, or give the reason in accepted.ts').toEqual([])
})

test('the records cover the programs as they are now', () => {
  const { digest, programs } = readRecords()
  expect([digest, Object.keys(programs)], RECORD).toEqual([digestOfPrograms(), PROGRAMS])
})

test('a record keeps the lower value of each count', () => {
  expect(bestOf({ a: 1, b: 5, c: 2 }, { a: 3, b: 4, gone: 0 })).toEqual({ a: 1, b: 4, c: 2 })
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
  const recorded = { datagrams: 1_000, warnings: 0 }
  expect(objectionsTo('feed', counts, recorded, accepted)).toHaveLength(objections)
})
