import { COLUMNS, measure, SETTINGS } from '../../history/past.mjs'
import { SYSTEMS } from '../../history/systems.mjs'
import { requireServers } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 110,
  roundSeconds: 28,
  settings: SETTINGS,
  smoke: { logMegabytes: [2] },
  columns: COLUMNS,
  method: ({ messageBytes }) =>
    `Messages have ${messageBytes.toLocaleString('en-US')} B of text, and each row names the size of all that text.
    Both rates count the messages of the log, whether they match or not.`,
  async *warmRounds(settings) {
    requireServers(Object.values(SYSTEMS))
    yield* measure(Object.values(SYSTEMS), settings)
  },
}
