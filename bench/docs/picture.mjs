import { median } from '../../build/bench/harness/figures.js'
import { picture } from '../../build/bench/report/picture/picture.js'

/** Names of the bars, and their rows in the throughput table. */
const APIS = {
  'message listener': 'FIFO',
  'batch listener': 'FIFO, `batch` listener',
  'awaited sends': 'FIFO, `await send`',
}
const ORDERS = {
  FIFO: 'FIFO',
  causal: 'causal',
  total: 'total',
  'safe total': 'safe total',
  'safe total with logs': "safe total, log with `sync: 'interval'`",
}

/** Draws the medians of the sections that have results. */
export function pictureOf({ throughput, latency, peers }) {
  return picture({
    title: 'Four members on one machine: medians of the published tables',
    programs: throughput && [100, 1_000].map(bytes => bars(throughput.rows, APIS, bytes)),
    throughput: throughput && [bars(throughput.rows, ORDERS, 1_000)],
    latency: latency && latencies(latency.rows),
    loss: peers && { members: 4, series: goodputs(peers.rows) },
  })
}

/** Draws the table of large groups. */
export function scalePictureOf({ scale }) {
  const points = Object.entries(scale?.rows ?? {}).map(([label, row]) => {
    const [members, votersMax] = label
      .replace(/(?<=\d),/, '')
      .match(/\d+/g)
      .map(Number)
    const { idleKilobytes, reports, lossless, lossy, viewChangeMs } = medians(row)
    const transfers = { lossless: { messagesPerSecond: lossless, reports }, lossy: { messagesPerSecond: lossy } }
    return { members, votersMax, idleBytesPerSecond: idleKilobytes * 1_000, viewChangeMs, ...transfers }
  })
  return picture({ title: 'Simulated groups: the table of large groups in bench/results.md', scale: points })
}

function bars(rows, labels, bytes) {
  const kinds = Object.entries(labels).flatMap(([name, label]) => {
    const row = rows[`${label}, ${bytes.toLocaleString('en-US')} B`]
    return row === undefined ? [] : [{ name, ...medians(row) }]
  })
  return { bytes, kinds }
}

function latencies(rows) {
  const [echo, ...points] = Object.entries(rows).map(([label, row]) => ({
    load: percentIn(label) / 100,
    ...medians(row),
  }))
  return { echo, points }
}

function goodputs(rows) {
  const point = ([key, messagesPerSecond]) => ({ lossPercent: percentIn(key), messagesPerSecond })
  return Object.entries(rows)
    .map(([label, row]) => ({ name: label.replace(/ \d[^,]*/, ''), points: Object.entries(medians(row)).map(point) }))
    .filter(({ points }) => points.length > 0)
}

const percentIn = text => Number(/\d+/.exec(text) ?? 0)

function medians(row) {
  const all = Object.entries(row).map(([key, runs]) => [key, median(runs.filter(value => value !== null))])
  return Object.fromEntries(all.filter(([, value]) => Number.isFinite(value)))
}
