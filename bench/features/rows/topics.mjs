import { costOf, range, times } from '../cost.mjs'
import { scattered } from '../data.mjs'

export const TOPICS = [
  {
    name: 'topic: publish',
    of: 'subscriptions',
    sizes: [20, 25_000],
    async measure(bed, count) {
      const [bus] = await bed.buses(1)
      for (const i of range(count)) bus.subscribe(`user.${i}.*`, { callback() {} })
      const publish = i => bus.publish(`user.${scattered(i, count)}.mail`, i)
      await times(count, publish)
      return costOf(publish, { inFlight: 50 })
    },
  },
  {
    name: 'topic: retain a value and read it',
    of: 'retained topics',
    sizes: [20, 25_000],
    async measure(bed, count) {
      const [bus] = await bed.buses(1)
      const retain = i => bus.publish(`sensor.${i}.level`, i, { retain: true })
      await times(count, retain)
      return costOf(async i => {
        await retain(i % count)
        const subscription = bus.subscribe(`sensor.${i % count}.*`)
        await subscription.next()
        subscription.close()
      })
    },
  },
  {
    name: 'topic: request',
    of: 'responders',
    sizes: [20, 2_000],
    async measure(bed, count) {
      const [caller, worker] = await bed.buses(2)
      for (const i of range(count)) worker.respond(`job.${i}`, data => data)
      const request = i => caller.request(`job.${scattered(i, count)}`, i, { timeoutMs: 60_000 })
      await times(count, request)
      return costOf(request, { inFlight: 50 })
    },
  },
]
