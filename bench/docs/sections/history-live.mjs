import { COLUMNS, measure, SETTINGS } from '../../history/live.mjs'
import { SYSTEMS } from '../../history/systems.mjs'
import { requireServers } from '../../stores/stores.mjs'

export default {
  setUpSeconds: 50,
  roundSeconds: 10,
  settings: SETTINGS,
  smoke: { seconds: 0.2, warmUpSeconds: 0.1 },
  columns: COLUMNS,
  method: ({ messageBytes, mbit, inFlight, seconds, warmUpSeconds }) =>
    `Messages have ${messageBytes.toLocaleString('en-US')} B of text, and links have ${mbit} Mbit/s. The publisher has
    ${inFlight.toLocaleString('en-US')} messages in flight. After a warm-up of ${warmUpSeconds} s, the systems take
    turns of about ${seconds} s.`,
  async *warmRounds(settings) {
    requireServers(Object.values(SYSTEMS))
    yield* measure(Object.values(SYSTEMS), settings)
  },
}
