import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { expectShown } from '../repo/docs/outputs.js'
import { ownGroup, runTutti } from './pipe-process.js'
import { commandsIn, runHere } from './run-here.js'

const GROUPS = {
  'Try it': ['demo', 'draw', 'chat'],
  'Send and receive': ['pub', 'sub', 'request', 'send', 'receive', 'pipe'],
  Deploy: ['probe', 'key', 'serve', 'witness'],
  Inspect: ['top', 'state', 'log'],
  'Maintain and recover': ['remove', 'reconfigure', 'backup', 'restore', 'reform'],
  'Measure and test': ['bench', 'sim'],
}
const COMMANDS = Object.values(GROUPS).flat()

describe('usage', () => {
  it.each(COMMANDS)('tutti %s --help has an example', { tags: 'slow' }, async command => {
    const { code, stdout, stderr } = await runHere(command, '--help')
    expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
    expect(stdout).toMatch(new RegExp(`Examples?:[\\s\\S]*tutti ${command}`))
    expect(stdout.split('\n').filter(line => line.length > 80)).toEqual([])
  })

  it('tutti --help lists every command in its group, and mentions the web demo', { tags: 'slow' }, async () => {
    const { code, stdout } = await runHere('--help')
    expect(code).toBe(0)
    expect(commandsIn(stdout)).toEqual(COMMANDS)
    for (const [heading, commands] of Object.entries(GROUPS))
      expect(commandsIn(stdout.split(`\n${heading}:\n`)[1].split('\n\n')[0])).toEqual(commands)
    expect(stdout).toContain('tutti demo --web')
    expect(stdout.split('\n').filter(line => line.length > 80)).toEqual([])
  })

  it('the help ends without an error when its reader closes the output', { tags: 'slow' }, async () => {
    const { code, stderr } = await runTutti(['bench', '--help'], { reads: 'nothing' })
    expect({ code, stderr }).toEqual({ code: 1, stderr: '' })
  })

  it('tutti --version prints the version', async () => {
    const parsed = await runHere('--version')
    expect(parsed).toEqual({ code: 0, stdout: expect.stringMatching(/^\d+\.\d+\.\d+\n$/), stderr: '' })
    // The program answers these flags before it loads the parser.
    for (const flag of ['--version', '-V']) expect(await runTutti([flag])).toEqual(parsed)
  })

  const wrong: [args: string, message: RegExp][] = [
    ['', /Usage: tutti/],
    ['fly', /unknown command/],
    ['--fly', /unknown option/],
    ['pipe', /missing required argument/],
    ['pipe orders birds', /too many arguments/],
    ['pipe orders --fly', /unknown option/],
    ['pipe orders --port none', /whole number/],
    ['demo --members 2', /3 to 16/],
    ['demo --loss 0.9', /0 to 0.5/],
    ['demo --seconds none', /above 0/],
    ['bench --sizes 0', /from 1 to/],
    ['bench --sizes 20000000', /from 1 to/],
    ['chat --name a', /missing required argument/],
    ['draw', /missing required argument/],
    ['draw party --http-port 70000', /at most 65535/],
    ['bench --members 1', /2 to 32/],
    ['bench w99', /api, throughput, order, latency/],
    ['bench lan --members 3 --senders 4', /--senders must not exceed --members/],
    ['bench lan --size 11', /--size must be at least 12/],
    ['bench lan --sizes 100', /--sizes is not an option/],
    ['bench --loss 80', /0 to 50/],
    ['bench --loss few', /whole number/],
    ['bench --samples 0', /at least 1/],
    ['bench --repetitions 0', /at least 1/],
    ['bench --seconds 0', /above 0/],
    ['bench --svg', /argument missing/],
    ['backup orders', /GROUP and FILE/],
    ['backup --log here orders file', /GROUP and FILE/],
    ['restore file', /either the directory/],
    ['restore absent --verify', /cannot be read \(ENOENT\)/],
    ['log', /missing required argument/],
    ['log /dev/null', /not a directory with a message log/],
    ['log here --verify --salvage there', /cannot be used with/],
    ['sim --faults gremlins', /gremlins is none of loss, duplicate/],
    ['sim --orders total,random', /random is none of fifo, causal, total/],
    ['sim --seconds 1', /seconds must be at least 10, not 1/],
    ['sim --check absent/file', /no such file/],
    ['sim --seed 99999999999999999999', /seeds are integers/],
    ['probe --interface 127.0.0.1 --port 0', /port/],
    ['probe --interface 127.0.0.1 --address 1.2.3.4', /multicast address/],
  ]
  it.each(wrong)('tutti %s: exit code 2', { tags: 'slow' }, async (args, message) => {
    const { code, stderr } = await runHere(...args.split(' ').filter(arg => arg !== ''))
    expect(stderr).toMatch(message)
    expect(stderr).not.toMatch(/^ {4}at /m)
    expect(code).toBe(2)
  })

  const refused: [options: string, message: RegExp][] = [
    ['--port 70000', /ERR_TUTTI_OPTION/],
    [`--name ${'x'.repeat(256)}`, /1 to 255 bytes.*ERR_TUTTI_OPTION/],
    ['--expect 0', /ERR_TUTTI_OPTION/],
    ['--peers here:there', /ERR_TUTTI_OPTION/],
    ['--order random', /ERR_TUTTI_OPTION/],
    ['--faults loss=2', /ERR_TUTTI_OPTION/],
    ['--partition both', /ERR_TUTTI_OPTION/],
    ['--sync always', /--sync needs --log/],
    ['--secret-file file', /readable file \(ENOENT\)/],
  ]
  it.concurrent.each(refused)('tutti pipe orders %s: exit code 2', { tags: 'slow' }, async (options, message) => {
    const { code, stderr } = await runTutti(['pipe', 'orders', ...options.split(' ')])
    expect(stderr).toMatch(message)
    expect(stderr).not.toMatch(/^ {4}at /m)
    expect(code).toBe(2)
  })

  it('a failure is one line on standard error, and exit code 1', { tags: 'slow' }, async () => {
    const { code, stderr } = await runTutti(['pipe', 'orders', '--interface', 'nothing0'])
    expect(stderr).toMatch(/^tutti: .*nothing0.*\(ERR_TUTTI_INTERFACE\)\n$/)
    expect(code).toBe(1)
  })
})

describe('demo', { tags: 'slow' }, () => {
  it('explains itself in lines of 80 columns, without colour when piped, and shows equal digests', async () => {
    const { code, stdout, stderr } = await runTutti(['demo', '--seconds', '1', '--members', '3'])
    expect(stderr).toBe('')
    expect(stdout).toMatch(/view \d+: .*\n +because cello was excluded/)
    expect(stdout).toMatch(/cello is killed \(kill -9\)\n[\s\S]*cello starts again, and reads its log\n/)
    expect(stdout).toMatch(/cello was killed\. After its restart, it replayed all [\d,]+ earlier\s+messages/)
    expect(stdout).toMatch(/Digests are equal/)
    expectShown('docs/guides/demo.md', 'demo', stdout)
    expect(stdout.split('\n').filter(line => line.length > 80)).toEqual([])
    expect(stdout).not.toContain('\x1b')
    expect(code).toBe(0)
  })

  it('ends without an error when its reader closes the output', async () => {
    const { code, stderr } = await runTutti(['demo', '--seconds', '2', '--members', '3'], { reads: 'some' })
    expect(stderr).toBe('')
    expect(code).toBe(1)
  })

  it('prints its results as JSON', async () => {
    const { code, stdout } = await runTutti(['demo', '--seconds', '2', '--members', '3', '--loss', '0.2', '--json'])
    const result = JSON.parse(stdout)
    expect(result).toMatchObject({ equal: true, faults: [] })
    expect(result.repairs).toBeGreaterThan(0)
    expect(result.delivered).toBeGreaterThan(result.sent)
    // Members came and left, so few of them were in all views. In each view, all its members have the same digest.
    expect(result.views.length).toBeGreaterThanOrEqual(2)
    for (const { members } of result.views) {
      const digests = Object.values(members).map(account => (account as { digest: string }).digest)
      expect(new Set(digests).size).toBe(1)
    }
    expect(code).toBe(0)
  })
})

describe('chat', { tags: 'slow' }, () => {
  it('prints the messages and the members of the group', async () => {
    const { code, stdout } = await runTutti(['chat', ...ownGroup(), '--name', 'alice'], {
      input: 'hello\n\nbye \u001b[2J\n',
    })
    expect(stdout).toBe('here: alice\nalice: hello\nalice: bye [2J\n')
    expect(code).toBe(0)
  })
})

describe('chat with a closed output', { tags: 'slow' }, () => {
  it('fails, because not all of its input was sent', async () => {
    const input = 'hello\n'.repeat(20_000)
    const { code, stderr } = await runTutti(['chat', ...ownGroup(), '--name', 'alice'], { reads: 'nothing', input })
    expect(stderr).toMatch(/^tutti: not all of the input was sent: .* EPIPE \(ERR_TUTTI_LEFT\)\n$/)
    expect(code).toBe(1)
  })
})

describe('commands whose output is closed', { tags: 'slow' }, () => {
  it.each([
    ['chat', ...ownGroup(), '--name', 'alice'],
    ['sim', '--seed', '1', '--members', '2', '--seconds', '10', '--messages', '5'],
  ])('tutti %s prints no stack trace', async (...args) => {
    const input = 'hello\n'.repeat(50)
    const { code, stderr } = await runTutti(args, { reads: 'some', input })
    expect(stderr).not.toMatch(/^ {4}at /m)
    expect(code).toBeLessThan(2)
  })
})

describe('bench', { tags: 'slow' }, () => {
  it('prints its results as JSON, and its progress on standard error', async () => {
    const args = ['--sizes', '1000', '--members', '2', '--seconds', '0.3', '--repetitions', '1', '--json']
    const { code, stdout, stderr } = await runTutti(['bench', 'w1', ...args])
    const { results } = JSON.parse(stdout)
    expect(results).toMatchObject([
      { workload: 'W1', members: 2, senders: 2, bytes: 1000, order: 'fifo' },
      { workload: 'one to one', members: 2, senders: 1, bytes: 1000, order: 'fifo' },
    ])
    for (const { tutti, ceiling, ratio } of results) {
      expect(tutti.messagesPerSecond).toBeGreaterThan(0)
      expect(ratio).toBeCloseTo(tutti.messagesPerSecond / ceiling.messagesPerSecond)
    }
    expect(
      stderr
        .replace(/^warning: .*/, '')
        .trim()
        .split('\n'),
    ).toHaveLength(1 + 4)
    expect(code).toBe(0)
  })

  it('compares ordinary programs with the batch listener', { tags: 'soak' }, async () => {
    const args = ['--sizes', '100', '--members', '2', '--seconds', '0.3', '--repetitions', '1', '--json']
    const { programs } = JSON.parse((await runTutti(['bench', 'w0', ...args])).stdout)
    expect(programs.map(({ program }: { program: string }) => program)).toEqual([
      'batch',
      'message',
      'iterator',
      'awaited',
    ])
    for (const { tutti, ofBatch } of programs) {
      expect(tutti.messagesPerSecond).toBeGreaterThan(0)
      expect(ofBatch).toBeCloseTo(tutti.messagesPerSecond / programs[0].tutti.messagesPerSecond)
    }
  })

  it('compares the orders, measures latencies, and draws both', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'tutti-bench-'))
    const file = join(folder, 'results.svg')
    const small = ['--sizes', '100', '--members', '2', '--seconds', '0.3', '--repetitions', '1', '--samples', '20']
    try {
      const { code, stdout } = await runTutti(['bench', 'w2', 'w3', ...small, '--json', '--svg', file])
      const { results, latency } = JSON.parse(stdout)
      expect(results).toMatchObject([
        { workload: 'W2', order: 'fifo', safe: false, ofFifo: 1 },
        { workload: 'W2', order: 'causal', safe: false },
        { workload: 'W2', order: 'total', safe: false },
        { workload: 'W2', order: 'total', safe: true },
      ])
      expect(latency.points.map(({ load }: { load: number }) => load)).toEqual([0, 0.1, 0.5, 0.8])
      for (const { p50Ms, p99Ms, samples } of [latency.echo, ...latency.points]) {
        expect(p50Ms).toBeGreaterThan(0)
        expect(p99Ms).toBeGreaterThanOrEqual(p50Ms)
        expect(samples).toBeGreaterThan(0)
      }
      expect(await readFile(file, 'utf8')).toMatch(
        /^<svg [\s\S]*Throughput[\s\S]*Latency in total order[\s\S]*<\/svg>\n$/,
      )
      expect(code).toBe(0)
    } finally {
      await rm(folder, { recursive: true })
    }
  })

  it('measures throughput under loss, or reports why it cannot', { tags: 'soak' }, async () => {
    const small = ['--loss', '0,20', '--members', '2', '--seconds', '0.3', '--repetitions', '1']
    const { code, stdout } = await runTutti(['bench', 'w5', ...small, '--json'])
    const { loss } = JSON.parse(stdout)
    expect(code).toBe(0)
    if (loss.skipped !== undefined) return expect(loss.skipped).toMatch(/root|installed|namespaces/)
    expect(loss.points).toMatchObject([
      { lossPercent: 0, order: 'fifo', dropped: { packets: 0 } },
      { lossPercent: 0, order: 'total', dropped: { packets: 0 } },
      { lossPercent: 20, order: 'fifo' },
      { lossPercent: 20, order: 'total' },
    ])
    for (const { lossPercent, dropped } of loss.points) {
      expect(dropped.packets > 0).toBe(lossPercent > 0)
      expect(dropped.bytesMean).toBeLessThan(1500)
    }
  })

  it('measures the failover after killing, stopping and adding members', { tags: 'soak' }, async () => {
    const { code, stdout } = await runTutti(['bench', 'w4', '--repetitions', '1', '--json'])
    const { results, failover } = JSON.parse(stdout)
    expect(results).toEqual([])
    const events = ['kill -9 of a member', 'one joins', 'kill -9 of the coordinator', 'SIGSTOP of a member']
    expect(failover.failovers.map(({ event }: { event: string }) => event)).toEqual([...events, 'ten join at once'])
    for (const { viewMs, gapMs, views } of failover.failovers) {
      for (const { median } of [viewMs, gapMs, views]) expect(median).toBeGreaterThan(0)
    }
    expect(code).toBe(0)
  })
})

describe('probe', () => {
  it('reports that multicast works on loopback', { tags: 'slow' }, async () => {
    const { code, stdout } = await runHere('probe', '--interface', '127.0.0.1', '--seconds', '0.3')
    expect(stdout).toMatch(/\(127\.0\.0\.1\b.*: multicast works within this host; no other host was heard/)
    expect(code).toBe(0)
  })

  it('fails with advice if no interface works', async () => {
    const { code, stdout } = await runHere('probe', '--interface', 'nothing0', '--seconds', '0.3', '--json')
    const { interfaces } = JSON.parse(stdout)
    expect(interfaces).toMatchObject([{ multicast: false, advice: [expect.stringContaining('nothing0')] }])
    expect(code).toBe(1)
  })
})
