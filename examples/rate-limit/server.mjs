/** A web server that accepts 100 requests a minute from each client, together with all servers that run this file. */
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { join } from 'tutti'
import { TuttiStore } from 'tutti/rate-limit'

const group = await join('shop', { leaveOn: ['SIGINT', 'SIGTERM'] })
group.on('left', () => setImmediate(process.exit, 1)) // after a fatal error; a signal ends the process before this

const app = express()
app.use(rateLimit({ windowMs: 60_000, limit: 100, store: new TuttiStore(group) }))
app.get('/', (_, response) => response.send('hello\n'))
const server = app.listen(process.argv[2] ?? 8080, () => console.log(`http://localhost:${server.address().port}`))
