// A chat on any number of web servers. Start it on each of them: node server.js [PORT]
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { hostname } from 'node:os'
import { Server } from 'socket.io'
import { join } from 'tutti'
import { createAdapter } from 'tutti/socket.io'

const port = Number(process.argv[2] ?? 3000)
const page = readFileSync(new URL('index.html', import.meta.url))
const http = createServer((_request, response) => response.setHeader('content-type', 'text/html').end(page))

// The web servers find each other by the group's name. If the network between them is cut, each side continues.
const group = join('chat', { partition: 'continue' })
const io = new Server(http, {
  adapter: createAdapter(group),
  connectionStateRecovery: {}, // a browser that was disconnected for up to two minutes receives what it has missed
})

io.on('connection', socket => {
  socket.emit('server', `${hostname()}:${port}`)
  socket.on('say', (name, text) => io.emit('say', name, text))
})

http.listen(port, () => console.log(`open http://${hostname()}:${port}`))

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, async () => {
    await io.close() // the browsers reconnect to another web server, or to this one after its restart
    await (await group).leave()
  })
}
