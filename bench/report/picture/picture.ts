import { nameOf, type WorkloadResult } from '../../harness/throughput.js'
import type { ScalePoint } from '../../scale/experiment.js'
import { PROGRAM_NAMES, type ProgramResult } from '../../workloads/api-styles.js'
import type { LatencyResult } from '../../workloads/latency.js'
import type { LossResult } from '../../workloads/loss.js'
import type { BenchOutput } from '../report.js'
import { drawLatency } from './latency-panel.js'
import { drawLoss, type LossSeries } from './loss-panel.js'
import { escaped, Panel } from './panel.js'
import { drawScale } from './scale-panels.js'
import { drawThroughput, type ThroughputGroup } from './throughput-panel.js'

/** Data of the picture. It has a panel for each field that is present. */
export interface PictureData {
  readonly title: string
  readonly programs?: readonly ThroughputGroup[]
  readonly throughput?: readonly ThroughputGroup[]
  readonly latency?: LatencyResult
  readonly loss?: { readonly members: number; readonly series: readonly LossSeries[] }
  readonly scale?: readonly ScalePoint[]
}

const PANEL_WIDTH = 320
const PANEL_HEIGHT = 250
const COLUMNS = 2
const COLUMN_WIDTH = 400
const ROW_HEIGHT = 430
const LEFT = 60
const TOP = 86
/** Height of the labels and the legend below a panel, for a legend of up to four lines. */
const BELOW = 140

/** An SVG picture of a run of the benchmarks. */
export function picture({ title, programs = [], throughput = [], latency, loss, scale = [] }: PictureData): string {
  const panels: Panel[] = []
  const next = (name: string) => {
    const left = LEFT + (panels.length % COLUMNS) * COLUMN_WIDTH
    const top = TOP + Math.floor(panels.length / COLUMNS) * ROW_HEIGHT
    const panel = new Panel(name, left, top, PANEL_WIDTH, PANEL_HEIGHT)
    panels.push(panel)
    return panel
  }
  if (programs.length > 0) drawThroughput(next('Throughput by API'), programs)
  if (throughput.length > 0)
    drawThroughput(next(throughput.length > 1 ? 'Throughput by size' : 'Throughput'), throughput)
  if (latency !== undefined) drawLatency(next('Latency in total order'), latency)
  if (loss !== undefined && loss.series.length > 0) drawLoss(next('Goodput under loss'), loss.series, loss.members)
  if (scale.length > 0) drawScale(next, scale)
  const width = LEFT - 44 + Math.min(panels.length, COLUMNS) * COLUMN_WIDTH
  const rows = Math.max(1, Math.ceil(panels.length / COLUMNS))
  const height = TOP + (rows - 1) * ROW_HEIGHT + PANEL_HEIGHT + BELOW
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${height}" width="${width}" height="${height}" role="img" aria-label="${escaped(title)}" font-family="system-ui, sans-serif">
<rect width="${width}" height="${height}" fill="#fff"/>
<text x="16" y="26" font-size="13" fill="#888">${escaped(title)}</text>
${panels.map(panel => panel.svg).join('\n')}
</svg>
`
}

/** The picture of all results of `tutti bench`. */
export function reportPicture({
  version,
  machine,
  members,
  programs,
  results,
  latency,
  loss,
  scale,
}: BenchOutput): string {
  const { cpu, cpus, node } = machine
  const isSimulated = scale !== undefined && programs.length + results.length === 0 && !latency && !loss
  return picture({
    title: `tutti ${version}, ${isSimulated ? 'simulated' : `${members} processes on ${cpus} cores (${cpu})`}, Node.js ${node}`,
    scale,
    programs: programGroups(programs),
    throughput: throughputGroups(results),
    latency,
    loss: loss === undefined || 'skipped' in loss ? undefined : { members, series: lossSeries(loss) },
  })
}

/** Throughput of W0 by message size and program. */
function programGroups(results: readonly ProgramResult[]): ThroughputGroup[] {
  const sizes = [...new Set(results.map(({ bytes }) => bytes))]
  return sizes.map(bytes => {
    const own = results.filter(row => row.bytes === bytes)
    const kinds = own.map(({ program, tutti }) => ({
      name: PROGRAM_NAMES[program],
      messagesPerSecond: tutti.messagesPerSecond,
    }))
    return { bytes, kinds }
  })
}

/** Throughput of W2, or of W1 if W2 was not measured, by message size and message class. */
function throughputGroups(results: readonly WorkloadResult[]): ThroughputGroup[] {
  const hasW2 = results.some(({ workload }) => workload === 'W2')
  const rows = results.filter(({ workload }) => workload === (hasW2 ? 'W2' : 'W1'))
  const sizes = [...new Set(rows.map(({ bytes }) => bytes))]
  return sizes.map(bytes => {
    const own = rows.filter(row => row.bytes === bytes)
    const kinds = own.map(row => ({ name: nameOf(row), messagesPerSecond: row.tutti.messagesPerSecond }))
    return { bytes, ceiling: own[0].ceiling.messagesPerSecond, kinds }
  })
}

/** Goodput of W5 by order and rate of loss. */
function lossSeries({ points }: LossResult): LossSeries[] {
  const orders = [...new Set(points.map(({ order }) => order))]
  return orders.map(order => ({
    name: order,
    points: points
      .filter(point => point.order === order)
      .map(({ lossPercent, tutti }) => ({ lossPercent, messagesPerSecond: tutti.messagesPerSecond })),
  }))
}
