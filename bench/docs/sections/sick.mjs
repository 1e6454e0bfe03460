import { FAULTS } from '../../sick/faults.mjs'
import { LATE_MS, measure } from '../../sick/measure.mjs'
import { FORMS, suits } from '../../sick/sick-group.mjs'

export default {
  isSimulated: true,
  roundSeconds: 300,
  settings: { seeds: 3, minutes: 3, faults: Object.keys(FAULTS) },
  smoke: { seeds: 1, minutes: 1.05, faults: ['hung-subscriber'] },
  columns: { client: 'a client', server: 'a server', sequencer: 'the sequencer', default: 'with default options' },
  method: ({ seeds, minutes }) =>
    `A healthy member publishes, writes to a map and makes a request, four times a second each. A cell gives the
    percentage of those moments at which a call failed or took over ${LATE_MS} ms. The fault lasts for ${minutes} minutes,
    and the first minute is not counted. Each cell has ${seeds} seeds.`,
  async *round({ seeds, minutes, faults }) {
    for (const fault of faults.map(name => FAULTS[name]))
      for (const form of Object.keys(FORMS).filter(form => suits(form, fault)))
        for (let seed = 1; seed <= seeds; seed++)
          yield [fault.title, { [form]: await measure(form, fault, { seed, minutes }) }]
  },
}
