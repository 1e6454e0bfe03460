/** Stores each order exactly once, however often this process is killed. It is a client of servers with logs. */
import { DatabaseSync } from 'node:sqlite'
import { join } from 'tutti'
import { TopicBus } from 'tutti/bus'

const db = new DatabaseSync('orders.db')
db.exec(`
  CREATE TABLE IF NOT EXISTS orders (topic TEXT, data TEXT);
  CREATE TABLE IF NOT EXISTS cursors (consumer TEXT PRIMARY KEY, cursor TEXT)`)
const addOrder = db.prepare('INSERT INTO orders VALUES (?, ?)')
const setCursor = db.prepare("REPLACE INTO cursors VALUES ('orders', ?)")
const saved = db.prepare("SELECT cursor FROM cursors WHERE consumer = 'orders'").get()

const group = await join('orders', {
  voter: false,
  peers: process.env.PEERS,
  secret: process.env.TUTTI_SECRET,
  leaveOn: ['SIGINT', 'SIGTERM'],
})
const orders = new TopicBus(group).subscribe('orders.>', { from: saved?.cursor ?? 'start' })

// The last order's cursor expires if no order follows. The subscription's cursor moves on with the other messages.
let isHandling = false
using _timer = setInterval(() => {
  if (!isHandling && orders.cursor) setCursor.run(orders.cursor)
}, 10_000)

for await (const { topic, data, cursor } of orders) {
  isHandling = true
  db.exec('BEGIN') // the order and its cursor are stored together, or not at all
  addOrder.run(topic, JSON.stringify(data))
  setCursor.run(cursor)
  db.exec('COMMIT')
  console.log('stored', topic, data)
  isHandling = false
}
