// A Socket.IO server in a process of its own: node server-process.mjs GROUP NAME PORT. Its clients broadcast with the event 'say'.
import { Server } from 'socket.io'
import { join } from 'tutti'
import { createAdapter } from 'tutti/socket.io'

const [, , group, name, port] = process.argv
const joining = join(group, { name, port: Number(port), interface: '127.0.0.1', expect: 2 })
const io = new Server({ adapter: createAdapter(joining) })
io.on('connection', socket => socket.on('say', value => io.emit('x', value)))
io.listen(0)
io.httpServer.once('listening', () => console.log(io.httpServer.address().port))
