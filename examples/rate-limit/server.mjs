/** All web servers that run this file together accept 100 requests a minute from each IP address. */
import express from 'express'
import { rateLimit } from 'express-rate-limit'
import { join } from 'tutti'
import { TuttiStore } from 'tutti/rate-limit'

const group = await join('shop', { leaveOn: ['SIGINT', 'SIGTERM'] })

const app = express()
app.use(rateLimit({ windowMs: 60_000, limit: 100, store: new TuttiStore(group) }))
app.get('/', (_, response) => response.send('hello\n'))
const server = app.listen(process.argv[2] ?? 8080, () => console.log(`http://localhost:${server.address().port}`))
