import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { whyNoWire } from '../../../bench/harness/namespaces/availability.js'
import type { WireResult } from '../../../bench/wire/run.js'
import { runTutti } from '../../cli/pipe-process.js'
import { runHere } from '../../cli/run-here.js'

describe('tutti bench wire', () => {
  it.each([
    ['--mbit 100,0', 'from 1 to 10000'],
    ['--mbit fast', 'whole number'],
    ['--receivers 0', 'from 1 to 31'],
    ['--bytes 0', 'from 1 to 65536'],
    ['--warm-up none', 'above 0'],
    ['--repetitions 0', 'at least 1'],
    ['--members 3', '--members is not an option of `tutti bench wire`'],
    ['--baseline nowhere', 'nowhere is not a build of tutti'],
  ])('refuses %s', async (args, reason) => {
    const { code, stderr } = await runHere('bench', 'wire', ...args.split(' '))
    expect([code, stderr]).toEqual([2, expect.stringContaining(reason)])
  })

  it.runIf(process.platform === 'linux')('says that it needs root', async () => {
    const user = vi.spyOn(process, 'getuid').mockReturnValue(1000)
    onTestFinished(() => user.mockRestore())
    const { code, stderr } = await runHere('bench', 'wire')
    expect([code, stderr]).toEqual([2, expect.stringContaining('network namespaces need root')])
  })

  it.runIf(whyNoWire() === undefined)('measures two builds and TCP on one link (root)', { tags: 'slow' }, async () => {
    const args =
      '--mbit 20 --receivers 2 --peers --sealed --baseline . --warm-up 0.5 --seconds 1 --repetitions 1 --json'
    const { code, stdout, stderr } = await runTutti(['bench', 'wire', ...args.split(' ')])
    expect(code, stderr).toBe(0)
    const results: WireResult[] = JSON.parse(stdout).wire
    expect(results).toMatchObject(['tutti', 'baseline', 'TCP'].map(system => ({ system, mbit: 20, receivers: 2 })))
    for (const { runs, goodput } of results) {
      expect(Object.values(runs[0]).filter(figure => figure > 0)).toHaveLength(5)
      // Without multicast, each receiver gets half of the link. The margin is for a backlog from the warm-up.
      expect(goodput).toBeLessThan(0.8)
    }
  })
})
