import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { TRIALS } from '../../memory/measure.mjs'

const ROOT = join(import.meta.dirname, '../../..')
/** `node test/compat/build-releases.mjs` builds the earlier one. */
const CHECKOUTS = { tutti: ROOT, 'tutti 0.5': `${ROOT}/node_modules/.cache/tutti-releases/b658a424` }

const count = number => number.toLocaleString('en-US')

export default {
  roundSeconds: 60,
  settings: { orders: 50_000, objects: 1_000_000, hot: 10_000 },
  smoke: { orders: 100, objects: 1_000, hot: 100 },
  columns: {
    readMegabytes: 'orders, all read, MB',
    checkpointSeconds: 'their checkpoint, s',
    openSeconds: "a joiner's open, s",
    unreadMegabytes: 'small objects, MB',
    gets: 'million gets/s',
    sets: 'sets/s',
  },
  method: ({ orders, objects, hot }) =>
    `Heap and buffers of a process with a heap of 1 GiB, for ${count(orders)} orders of 100 lines or ${count(objects)}
    unread objects of four fields. The rates are for ${count(hot)} such objects, two members, and 300 writes in flight.`,
  async *round(settings) {
    const rows = Object.keys(CHECKOUTS).flatMap(label => (existsSync(CHECKOUTS[label]) ? [[label, {}]] : []))
    for (const trial of TRIALS)
      for (const [label, figures] of rows) Object.assign(figures, await trial(CHECKOUTS[label], settings))
    yield* rows
  },
}
