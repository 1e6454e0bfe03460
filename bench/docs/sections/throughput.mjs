import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { runCeiling } from '../../../build/bench/ceiling/ceiling.js'
import {
  figuresOf,
  PUBLISHED_PERIODS,
  runTutti,
  PUBLISHED_SHAPE as SHAPE,
} from '../../../build/bench/harness/throughput.js'

const FIFO = { order: 'fifo', safe: false, program: 'message' }
const SAFE = { order: 'total', safe: true }
const PRODUCTION = { ...SAFE, unicast: true, majority: true, secret: randomBytes(32).toString('hex') }
/** The executable of Node.js 20. Without it, the table has no row for that version. */
const { NODE_20 } = process.env

const HEAP = `--import=${new URL('../../harness/application-heap.mjs', import.meta.url)}`
const SMALL_YOUNG_GENERATION = '--max-semi-space-size=8'

const withFlags = (...flags) => ({ interface: '127.0.0.1', launcher: () => ['env', `NODE_OPTIONS=${flags.join(' ')}`] })
const versionOf = node => execFileSync(node, ['-p', 'process.versions.node'], { encoding: 'utf8' }).trim()

async function withDirectory(use) {
  const dir = mkdtempSync(`${tmpdir()}/log-`)
  try {
    return await use(dir)
  } finally {
    rmSync(dir, { recursive: true })
  }
}

export default {
  roundSeconds: NODE_20 ? 245 : 230,
  settings: { ...PUBLISHED_PERIODS, newSeconds: 1 },
  smoke: { seconds: 0.3, warmUpSeconds: 0.1, newSeconds: 0.1 },
  columns: { messagesPerSecond: 'messages/s', cpuMicrosPerMessage: 'CPU per delivery, µs' },
  method: ({ seconds, warmUpSeconds, newSeconds }) =>
    `Each run lasts ${seconds} s after a warm-up of ${warmUpSeconds} s, or of ${newSeconds} s for new processes.`,
  async *round({ newSeconds, ...periods }) {
    const run = (way, shape, hosts) =>
      runTutti({ ...SHAPE, ...shape }, { ...FIFO, ...way }, periods, hosts).then(figuresOf)
    yield ['FIFO, 100 B', await run({}, { bytes: 100 })]
    yield ['FIFO, strings, 100 B', await run({ isText: true }, { bytes: 100 })]
    yield ['FIFO, `batch` listener, 100 B', await run({ program: 'batch' }, { bytes: 100 })]
    yield ['FIFO, 1,000 B', await run({})]
    yield ['FIFO, 1,000 B, new processes', await runTutti(SHAPE, FIFO, { ...periods, warmUpSeconds: newSeconds })]
    if (NODE_20) {
      const hosts = { interface: '127.0.0.1', launcher: () => [], node: NODE_20 }
      yield [`FIFO, 1,000 B, on Node.js ${versionOf(NODE_20)}`, await run({}, {}, hosts)]
    }
    yield ['FIFO, 1,000 B, beside a heap of 100 MB', await run({}, {}, withFlags(HEAP))]
    yield [`the same with \`${SMALL_YOUNG_GENERATION}\``, await run({}, {}, withFlags(HEAP, SMALL_YOUNG_GENERATION))]
    yield ['FIFO, `await send`, 1,000 B', await run({ program: 'awaited' })]
    yield ['FIFO, `batch` listener, 1,000 B', await run({ program: 'batch' })]
    yield [
      'FIFO, `batch` listener, `packetBytes: 32768`, 1,000 B',
      await run({ program: 'batch', packetBytes: 32_768 }),
    ]
    yield ['ceiling, 1,000 B', await runCeiling({ ...SHAPE, ...periods })]
    yield ['causal, 1,000 B', await run({ order: 'causal' })]
    yield ['total, 1,000 B', await run({ order: 'total' })]
    yield ['safe total, 1,000 B', await run(SAFE)]
    for (const sync of ['interval', 'always']) {
      const figures = await withDirectory(dir => run({ ...SAFE, log: { dir, sync } }))
      yield [`safe total, log with \`sync: '${sync}'\`, 1,000 B`, figures]
    }
    const production = await withDirectory(dir => run({ ...PRODUCTION, log: { dir } }, { members: 3, senders: 3 }))
    yield ['three servers with the production options, 1,000 B', production]
  },
}
