// Compares tutti/socket.io with the official Redis adapter: npm run build && node bench/socket.io/run.mjs
import { median } from '../../dist/bench/harness/figures.js'
import { measureRedis, measureTutti } from './adapters.mjs'

const ROUNDS = 3
const SETTINGS = { seconds: 3, samples: 1_000 }

const tutti = []
const redis = []
for (let round = 0; round < ROUNDS; round++) {
  tutti.push(await measureTutti(SETTINGS))
  redis.push(await measureRedis(SETTINGS))
}
const medians = runs => Object.fromEntries(Object.keys(runs[0]).map(key => [key, median(runs.map(run => run[key]))]))
console.table({ tutti: medians(tutti), redis: medians(redis) })
