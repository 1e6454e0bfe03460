import { runScale, SCALE_STEPS, type ScalePoint, scaleRuns } from 'tutti/bench'
import { columns, thousands } from '../columns.js'
import { styler } from '../terminal.js'
import { BenchProgress } from './progress.js'

/** The approximate time that it takes to simulate one member. */
const MEMBER_SECONDS = 0.7

export async function scale(sizes: readonly number[], votersMax: number): Promise<ScalePoint[]> {
  const runs = scaleRuns({ sizes, votersMax })
  const seconds = MEMBER_SECONDS * runs.reduce((sum, { members }) => sum + members, 0)
  const progress = new BenchProgress('scale', runs.length * SCALE_STEPS.length, seconds)
  const points = await runScale({
    sizes,
    votersMax,
    onStep: (run, step) =>
      progress.step(`${thousands(run.members)} members, ${run.votersMax ?? 'all'} voters: ${step}`),
  })
  progress.end()
  return points
}

export function scaleTable(points: readonly ScalePoint[]): string {
  const rows = points.map(point => [
    thousands(point.members),
    point.votersMax ?? 'all',
    thousands(point.startMs),
    thousands(point.idlePacketsPerSecond),
    (point.idleBytesPerSecond / 1_000).toFixed(1),
    point.lossless.reports.toFixed(2),
    thousands(point.lossless.messagesPerSecond),
    thousands(point.lossy.messagesPerSecond),
    thousands(point.viewChangeMs),
  ])
  const names = [
    'members',
    'voters',
    'start ms',
    'idle packets/s',
    'kB/s',
    'reports',
    'messages/s',
    'at 1 % loss',
    'new view ms',
  ]
  const [head, ...rest] = columns([names, ...rows])
  return [styler(process.stdout)('bold', head), ...rest].map(line => `${line}\n`).join('')
}
