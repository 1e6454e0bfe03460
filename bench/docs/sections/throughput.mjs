import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { runCeiling } from '../../../build/bench/ceiling/ceiling.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import {
  figuresOf,
  PUBLISHED_PERIODS,
  runTutti,
  PUBLISHED_SHAPE as SHAPE,
} from '../../../build/bench/harness/throughput.js'

const FIFO = { order: 'fifo', safe: false, program: 'message' }
const SAFE = { order: 'total', safe: true }
const PRODUCTION = { ...SAFE, unicast: true, majority: true, secret: randomBytes(32).toString('hex') }

const HEAP = `--import=${new URL('../../harness/application-heap.mjs', import.meta.url)}`
const WITH_HEAP = { interface: '127.0.0.1', launcher: () => ['env', `NODE_OPTIONS=${HEAP}`] }

async function withDirectory(use) {
  const dir = mkdtempSync(`${tmpdir()}/log-`)
  try {
    return await use(dir)
  } finally {
    rmSync(dir, { recursive: true })
  }
}

export default {
  roundSeconds: 215,
  settings: { ...PUBLISHED_PERIODS, newSeconds: 1 },
  smoke: { seconds: 0.3, warmUpSeconds: 0.1, newSeconds: 0.1 },
  columns: { messagesPerSecond: 'messages/s', cpuMicrosPerMessage: 'CPU per delivery, µs' },
  method: ({ seconds, warmUpSeconds, newSeconds }) =>
    `Each run lasts ${seconds} s after a warm-up of ${warmUpSeconds} s, or of ${newSeconds} s for new processes.`,
  async *round({ newSeconds, ...periods }) {
    const run = (way, shape, hosts) =>
      runTutti({ ...SHAPE, ...shape }, { ...FIFO, ...way }, periods, hosts).then(figuresOf)
    const withLog = (way, log, shape) => withDirectory(dir => run({ ...way, log: { dir, ...log } }, shape))
    const rows = {
      'FIFO, 100 B': () => run({}, { bytes: 100 }),
      'FIFO, strings, 100 B': () => run({ isText: true }, { bytes: 100 }),
      'FIFO, `batch` listener, 100 B': () => run({ program: 'batch' }, { bytes: 100 }),
      'FIFO, 1,000 B': () => run({}),
      'FIFO, 1,000 B, new processes': () => runTutti(SHAPE, FIFO, { ...periods, warmUpSeconds: newSeconds }),
      'FIFO, 1,000 B, beside a heap of 100 MB': () => run({}, {}, WITH_HEAP),
      'FIFO, `await send`, 1,000 B': () => run({ program: 'awaited' }),
      'FIFO, `batch` listener, 1,000 B': () => run({ program: 'batch' }),
      'FIFO, `batch` listener, `packetBytes: 32768`, 1,000 B': () => run({ program: 'batch', packetBytes: 32_768 }),
      'ceiling, 1,000 B': () => runCeiling({ ...SHAPE, ...periods }),
      'causal, 1,000 B': () => run({ order: 'causal' }),
      'total, 1,000 B': () => run({ order: 'total' }),
      'safe total, 1,000 B': () => run(SAFE),
      "safe total, log with `sync: 'interval'`, 1,000 B": () => withLog(SAFE, { sync: 'interval' }),
      "safe total, log with `sync: 'always'`, 1,000 B": () => withLog(SAFE, { sync: 'always' }),
      'three servers with the production options, 1,000 B': () => withLog(PRODUCTION, {}, { members: 3, senders: 3 }),
    }
    yield* await measureShuffled(Object.entries(rows), async ([label, measure]) => [label, await measure()])
  },
}
