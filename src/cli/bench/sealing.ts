import type { SealingResult } from 'tutti/bench'
import { columns, thousands } from '../columns.js'
import { styler } from '../terminal.js'

export function sealingTable(results: readonly SealingResult[]): string {
  const rows = results.map(({ name, bytes, messagesPerSecond, cpuMicrosPerMessage, cpuRatio }) => [
    name,
    thousands(bytes),
    thousands(messagesPerSecond),
    cpuMicrosPerMessage.toFixed(2),
    cpuRatio.toFixed(2),
  ])
  const [head, ...rest] = columns([['W9', 'bytes', 'messages/s', 'CPU µs', 'CPU / open'], ...rows])
  return [styler(process.stdout)('bold', head), ...rest].map(line => `${line}\n`).join('')
}
