import { measure } from '../../outages/measure.mjs'
import { OUTAGES } from '../../outages/outages.mjs'
import { SETTINGS } from '../../outages/settings.mjs'
import { SYSTEMS } from '../../outages/systems.mjs'
import { labelOf } from '../../stores/stores.mjs'

export default {
  roundSeconds: 120,
  settings: SETTINGS,
  smoke: { downSeconds: 0.1 },
  columns: { firstWriteMs: 'first write, ms', lost: 'committed writes lost', operators: 'needs an operator (1: yes)' },
  method: ({ downSeconds, patienceSeconds }) =>
    `A reboot takes ${downSeconds} s.
    A store needs an operator if a running server does not work again within ${patienceSeconds} s.`,
  async *round(settings) {
    for await (const [{ title }, system, figures] of measure(Object.values(OUTAGES), Object.values(SYSTEMS), settings))
      yield [`${title}: ${labelOf(system)}`, { ...figures, operators: Number(figures.needsOperator) }]
  },
}
