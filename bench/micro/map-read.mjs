// Compares a read of a small value of a map with `JSON.parse` of the same value. All measurements take short turns, and
// each reports its fastest turn, so that a busy machine affects them alike. Exits with 1 if a repeated read is slower.
import { ReplicatedMap } from 'tutti/map'
import { Simulation } from 'tutti/sim'

const KEYS = 200
const ROUNDS = 60

const SHAPES = {
  flag: id => ({ on: id % 2 === 0 }),
  user: id => ({ id, name: `guest ${id}`, email: `guest${id}@example.com`, isAdmin: false, balance: id + 0.5 }),
  session: id => ({
    user: { id, roles: ['admin', 'dev'] },
    cart: [1, 2].map(count => ({ item: `A-${id}`, count })),
    token: `3f2a9c1e-5b7d-4e8f-9a0b-${id}`,
  }),
  '20 numbers': id => Array.from({ length: 20 }, (_, i) => id * i),
  '30 fields': id => Object.fromEntries(Array.from({ length: 30 }, (_, i) => [`field${i}`, id + i])),
  '100 lines': id => ({ id, lines: Array.from({ length: 100 }, (_, item) => ({ item, count: 1 })) }),
  'not ASCII': id => ({ city: 'Zürich', greeting: `こんにちは ${id}` }),
  'long text': id => ({ id, body: 'x'.repeat(500) }),
  'with a date': id => ({ id, at: new Date(id) }),
}

const sim = new Simulation({ seed: 1 })
const map = await sim.until(ReplicatedMap.open(await sim.join('bench', { name: 'a', servers: 1 }), 'data'))
const keys = Array.from({ length: KEYS }, (_, id) => `key ${id}`)
const results = new Array(KEYS)

function nanosecondsOf(read) {
  const beginMs = performance.now()
  for (let i = 0; i < KEYS; i++) results[i] = read(i)
  return Math.round(((performance.now() - beginMs) * 1e6) / KEYS)
}

const rows = Object.fromEntries(Object.keys(SHAPES).map(shape => [shape, {}]))
for (let round = 0; round < ROUNDS; round++) {
  for (const [shape, valueFor] of Object.entries(SHAPES)) {
    await sim.until(Promise.all(keys.map((key, id) => map.set(key, valueFor(id)))))
    const texts = keys.map((_, id) => JSON.stringify(valueFor(id)))
    const [parse, get, peek] = [i => JSON.parse(texts[i]), i => map.get(keys[i]), i => map.peek(keys[i])]
    const row = rows[shape]
    const measure = (column, read) => (row[column] = Math.min(row[column] ?? Infinity, nanosecondsOf(read)))
    measure('JSON.parse', parse)
    measure('first get', get)
    measure('second get', get)
    for (let turn = 0; turn < 2; turn++) {
      measure('later get', get)
      measure('JSON.parse', parse)
    }
    for (let turn = 0; turn < 2; turn++) measure('peek', peek)
  }
}
console.log('Nanoseconds for one read')
console.table(rows)
process.exit(Object.values(rows).every(row => row['later get'] <= row['JSON.parse']) ? 0 : 1)
