import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { whyNoShapedLinks } from '../../../bench/harness/namespaces/availability.js'
import { runTutti } from '../../cli/pipe-process.js'
import { runHere } from '../../cli/run-here.js'

describe('tutti bench links --real', () => {
  it('lists the scenarios without delay or stalls, with the duration', async () => {
    const args = [
      'bench',
      'links',
      '^(one|one-stalls|rtt2|wifi|feed-(pause|doze|far|jitter))/8M',
      '--real',
      '--seconds',
      '60',
      '--list',
      '--json',
    ]
    expect(JSON.parse((await runHere(...args)).stdout).scenarios).toMatchObject([
      { name: 'one/8M', measureMs: 60_000 },
      { name: 'wifi/8M', measureMs: 60_000, roundTripMs: 0 },
      { name: 'feed-pause/8M' },
    ])
  })

  it.each([
    [['rtt2/', '--real'], 'only the simulator'],
    [['one/', '--real', '--baseline', '.'], 'cannot be used with'],
    [['one/', '--seconds', '1'], '--seconds needs --real'],
    [['one/', '--real', '--seed', '2'], 'cannot be used with'],
  ])('refuses %j', async (args, reason) => {
    expect(await runHere('bench', 'links', ...args)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining(reason),
    })
  })

  it.runIf(process.platform === 'linux')('says that it needs root', async () => {
    const user = vi.spyOn(process, 'getuid').mockReturnValue(1000)
    onTestFinished(() => user.mockRestore())
    const { code, stderr } = await runHere('bench', 'links', 'one/', '--real')
    expect([code, stderr]).toEqual([2, expect.stringContaining('network namespaces need root')])
  })

  it.runIf(whyNoShapedLinks() === undefined)(
    'measures tutti, TCP and a competing flow (root)',
    { tags: 'soak' },
    async () => {
      const { code, stdout, stderr } = await runTutti([
        'bench',
        'links',
        '^tcp/208K',
        '--real',
        '--seconds',
        '1',
        '--json',
      ])
      expect(code, stderr).toBe(0)
      const [result] = JSON.parse(stdout).links
      for (const { goodput, tcpShare, stallMs } of [result, result.overTcp]) {
        expect(goodput).toBeGreaterThan(0)
        expect(tcpShare).toBeGreaterThan(0)
        expect(stallMs).toBeGreaterThanOrEqual(0)
      }
    },
  )

  it.runIf(whyNoShapedLinks() === undefined)('stops one receiver of a feed (root)', { tags: 'slow' }, async () => {
    const args = ['bench', 'links', '^feed-pause/8M', '--real', '--seconds', '1', '--json']
    const { code, stdout, stderr } = await runTutti(args)
    expect(code, stderr).toBe(0)
    const [{ feed, overTcp }] = JSON.parse(stdout).links
    expect(feed.stragglerP99Ms).toBeGreaterThan(100)
    expect(feed.maxMs).toBeGreaterThan(0)
    expect(overTcp).toBeUndefined()
  })
})
