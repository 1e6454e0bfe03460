import type { LogPort, LogRecord } from '../base/ports.js'
import { blocksIn } from './block-reader.js'
import { loadCheckpoint } from './checkpoint.js'
import type { Disk } from './disk.js'
import type { LogScan } from './scan.js'

/** The part of a log that only reads. */
export type LogReader = Pick<LogPort, 'checkpoints' | 'damage' | 'load' | 'read'>

/** Reads the good part of a log that no member uses. Unlike `openLog`, it changes nothing, not even a torn tail. */
export function readerOf(disk: Disk, { header, segments, checkpoints }: LogScan): LogReader {
  const salt = header?.salt ?? 0
  return {
    checkpoints,
    load: upTo => loadCheckpoint(disk, salt, upTo),
    async *read(from: number): AsyncGenerator<readonly LogRecord[]> {
      for (const [i, { name, bytes }] of segments.entries()) {
        if (segments[i + 1]?.first <= from) continue
        for await (const { records } of blocksIn(disk, name, salt, () => bytes)) {
          const wanted = records.filter(({ number }) => number >= from)
          if (wanted.length > 0) yield wanted
        }
      }
    },
  }
}
