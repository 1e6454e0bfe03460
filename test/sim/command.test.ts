import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { runTutti } from '../cli/pipe-process.js'
import { runHere } from '../cli/run-here.js'
import { SOAK } from '../tier.js'

const MINUTE_MS = 60_000

let folder = ''
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'tutti-sim-'))
})
afterAll(() => rm(folder, { recursive: true }))

const sim = (...args: string[]) => runHere('sim', ...args)

it('equal seeds give equal runs in separate processes', { tags: 'slow', timeout: 4 * MINUTE_MS }, async () => {
  const seeds = SOAK ? 20 : 3
  const size = SOAK ? ['--members', '5'] : ['--members', '3', '--seconds', '20', '--messages', '200']
  const args = ['--seed', '1000', '--seeds', String(seeds), ...size, '--json']
  const [one, other] = await Promise.all([runTutti(['sim', ...args]), sim(...args)])
  expect(one.code).toBe(0)
  const { hashes } = JSON.parse(one.stdout)
  expect(hashes).toHaveLength(seeds)
  expect(new Set(hashes).size).toBe(seeds)
  expect(JSON.parse(other.stdout).hashes).toEqual(hashes)
})

it('finds no fault in the trace that it wrote, and one if a line is missing', { tags: 'slow' }, async () => {
  const file = join(folder, 'trace.jsonl')
  const run = await sim(
    '--seed',
    '7',
    '--members',
    '3',
    '--seconds',
    '20',
    '--messages',
    '30',
    '--faults',
    'loss',
    '--trace',
    file,
  )
  expect(run.stdout).toContain('held in all: integrity, no-duplication, fifo, self-delivery, termination')
  expect(await sim('--check', file)).toMatchObject({ code: 0, stdout: expect.stringContaining('fifo: held') })

  const lines = (await readFile(file, 'utf8')).trim().split('\n')
  const lost = lines.findLastIndex(line => JSON.parse(line).event === 'message')
  await writeFile(file, lines.toSpliced(lost, 1).join('\n'))
  const broken = await sim('--check', file, '--json')
  expect(broken.code).toBe(1)
  expect(JSON.parse(broken.stdout)).toMatchObject({
    held: false,
    lines: lines.filter(line => !line.includes('"event":"fault"')).length - 1,
    processes: 3,
  })
})

it.each(['5000..7000', '5..7s', '5s .. 7000ms'])(
  'writes the faults, and the packets of %s',
  { tags: 'slow' },
  async period => {
    const file = join(folder, 'packets.jsonl')
    const args = '--seed 7 --members 3 --seconds 15 --messages 20 --faults partition,pause'.split(' ')
    await sim(...args, '--trace', file, '--packets', period)
    const lines = (await readFile(file, 'utf8'))
      .trim()
      .split('\n')
      .map(line => JSON.parse(line))
    const faults = lines.filter(({ event }) => event === 'fault')
    expect(faults.flatMap(({ begins }) => begins ?? [])).toEqual(['pause of b', 'partition a c | b'])
    expect(faults.flatMap(({ ends }) => ends ?? [])).toEqual(['pause of b', 'partition a c | b'])
    const seconds = lines.filter(({ event }) => event === 'packet').map(({ t }) => Math.floor(t / 1_000))
    expect(new Set(seconds)).toEqual(new Set([5, 6]))
    expect(await sim('--check', file)).toMatchObject({ code: 0 })
  },
)

it('lists the last faults before a violation', { tags: 'slow' }, async () => {
  const runOf = (seed: number, ...more: string[]) =>
    sim('--workload', 'byzantine', '--twins', '2', '--seed', String(seed), ...more)
  let seed = 0
  let stdout = ''
  while (!stdout.includes('total-order: broken') && ++seed < 20) ({ stdout } = await runOf(seed))
  expect(stdout).toMatch(
    /\n {2}last faults before the first violation, at \d+ ms:\n( {4}\d+(\.\.\d*)? +\w.*\n){1,10} {2}replay/,
  )
  const [{ lastFaults }] = JSON.parse((await runOf(seed, '--json')).stdout).failed
  expect(stdout).toContain(`  ${lastFaults.faults.at(-1).fault}\n  replay`)
})

it.each(['', '\n', '{"process":"a","op":"leave"}\n', '{"process":"a","event":"unknown"}\n'])(
  'refuses a trace without events: %j',
  async text => {
    const file = join(folder, 'empty.jsonl')
    await writeFile(file, text)
    expect(await sim('--check', file)).toMatchObject({ code: 2, stderr: expect.stringContaining('has no event') })
  },
)

it('refuses a file that is not a trace, with a message and exit code 2', async () => {
  const file = join(folder, 'no-trace.jsonl')
  await writeFile(file, '{"process":"a"}\n')
  const { code, stderr } = await sim('--check', file)
  expect(stderr).toContain('line 1: neither a command (`op`) nor an event (`event`)')
  expect(code).toBe(2)
})

it.each([
  ['state', 'no-lost-write', /a#1 +call .*op: join/],
  ['recovery', 'durability', /"event":"recovered"/],
])('runs the workload %s, and writes its trace', { tags: 'slow' }, async (workload, guarantee, line) => {
  const file = join(folder, workload)
  const run = await sim('--workload', workload, '--seed', '5', '--trace', file)
  expect(run).toMatchObject({ code: 0, stdout: expect.stringContaining(`held in all: ${guarantee}`) })
  expect(await readFile(file, 'utf8')).toMatch(line)
})

it.each([
  ['--workload state --members 3', '--members needs --workload messages'],
  ['--packets 1..2', '--packets needs --trace'],
  ['--packets 1..2 --check x', '--packets needs a run'],
  ['--packets 500 --trace x', 'a period in milliseconds, such as 4000..4500'],
  ['--packets 5s..400ms --trace x', 'must not end before it begins'],
  ['--no-upgrade', '--no-upgrade needs --release'],
  ['--workload calls --twins 1', '--twins needs --workload byzantine'],
  ['--workload recovery --no-logs', 'cannot run without them'],
  ['--workload byzantine --servers 4', 'a Byzantine group has no servers'],
  ['--workload byzantine --voters-max 3', 'a Byzantine group has no votersMax'],
  ['--workload calls --servers 2', 'needs at least 3 servers'],
  ['--servers 5 --voters-max 3', 'cannot be 5 of them with at most 3 voters'],
  ['--servers 5 --members 3', 'members must be at least 5'],
  ['--workload state --release nowhere', 'nowhere is not a build of tutti'],
])('refuses %s', async (args, message) => {
  expect(await sim(...args.split(' '))).toMatchObject({ code: 2, stderr: expect.stringContaining(message) })
})
