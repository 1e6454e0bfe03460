import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { columns } from '../../src/base/columns.js'
import type { LogPort } from '../../src/base/ports.js'
import type { SyncLevel } from '../../src/log/log-writer.js'
import { messagesRecord } from '../../src/log/messages-record.js'
import { openFileLog } from '../../src/node/files/file-log.js'
import { HEADER_BYTES } from '../../src/wire/header.js'

/**
 * Measures how much the message log costs a member that receives full trains: one record of messages in each turn.
 * After a build:
 *
 *     node build/bench/micro/log.js [DIR]
 *
 * DIR should be on a real disk. By default it is the directory for temporary files.
 */
const PACKET_BYTES = 1400
const TRAIN_BYTES = 46 * PACKET_BYTES
const SIZES = [100, 1000]
const LEVELS: SyncLevel[] = ['always', 'interval', 'never']
/** Trains that wait to be written: as many as a window of 4 MiB has. */
const OUTSTANDING_MAX = 64
const MEASURE_MS = 3_000

/** Appends trains for some time, and resolves when they are written. */
function run(log: LogPort): Promise<number> {
  const trains = Array.from({ length: OUTSTANDING_MAX }, (_, i) => new Uint8Array(TRAIN_BYTES).fill(i))
  const head = { rank: 0, safe: true, channel: 0, count: 46, index: 1 } as const
  const endMs = performance.now() + MEASURE_MS
  return new Promise((resolve, reject) => {
    let appended = 0
    let written = 0
    const fill = () => {
      if (performance.now() >= endMs) {
        if (written === appended) resolve(written)
        return
      }
      if (appended - written >= OUTSTANDING_MAX) return
      const train = trains[appended % OUTSTANDING_MAX]
      appended = log.append([messagesRecord(head, train)], false)
      setImmediate(fill)
    }
    log.start({
      written(upTo) {
        written = upTo
        setImmediate(fill)
      },
      synced() {},
      full: () => reject(new Error('the disk is full')),
      failed: reject,
    })
    fill()
  })
}

async function measure(parent: string, sync: SyncLevel): Promise<(string | number)[]> {
  const dir = await mkdtemp(join(parent, 'tutti-log-'))
  try {
    const log = await openFileLog({ dir, group: 'bench', sync })
    const startMs = performance.now()
    const cpu = process.cpuUsage()
    const loop = performance.eventLoopUtilization()
    const trains = await run(log)
    const { user, system } = process.cpuUsage(cpu)
    const { utilization } = performance.eventLoopUtilization(loop)
    const seconds = (performance.now() - startMs) / 1000
    await log.close()
    const micros = (user + system) / trains
    const perMessage = SIZES.map(bytes => {
      const messages = 46 * Math.floor((PACKET_BYTES - HEADER_BYTES) / (bytes + 4))
      return (micros / messages).toFixed(2)
    })
    const megabytes = (trains * TRAIN_BYTES) / 1e6 / seconds
    return [sync, micros.toFixed(0), ...perMessage, megabytes.toFixed(0), `${(utilization * 100).toFixed(0)} %`]
  } finally {
    await rm(dir, { recursive: true })
  }
}

const rows = []
for (const level of LEVELS) rows.push(await measure(process.argv[2] ?? tmpdir(), level))
const head = ['sync', 'CPU us a train', ...SIZES.map(bytes => `us a message of ${bytes} B`), 'MB/s', 'event loop']
process.stdout.write(
  columns([head, ...rows])
    .map(line => `${line}\n`)
    .join(''),
)
