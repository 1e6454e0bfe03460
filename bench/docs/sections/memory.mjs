import { TRIALS } from '../../memory/measure.mjs'

const count = number => number.toLocaleString('en-US')

export default {
  roundSeconds: 30,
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
    `Memory is the heap and the buffers of a process whose heap limit is 1 GiB.
    The map has ${count(orders)} orders of 100 lines or ${count(objects)} unread objects of four fields.
    The rates are for ${count(hot)} such objects, two members, and 300 writes in flight.`,
  async *round(settings) {
    const figures = {}
    for (const trial of TRIALS) Object.assign(figures, await trial(settings))
    yield ['tutti', figures]
  },
}
