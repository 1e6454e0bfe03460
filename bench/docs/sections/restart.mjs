import { measureRestart } from '../../recovery/workloads.mjs'

export default {
  roundSeconds: 4,
  settings: { megabytes: 250 },
  smoke: { megabytes: 1 },
  columns: {
    'files alone, ms': 'reading the files alone, ms',
    'join, ms': '`join` resolves, ms',
    'all messages, ms': 'all messages replayed, ms',
  },
  method: () => 'The files are in the page cache.',
  async *round({ megabytes }) {
    yield [`log of ${megabytes} MB`, await measureRestart(megabytes * 1e6)]
  },
}
