import { createServer } from 'node:http'
import { join } from 'tutti'
import { observe } from 'tutti/observe'

const [name, port = '7476'] = process.argv.slice(2)

const joining = join('orders', { name, leaveOn: ['SIGINT', 'SIGTERM'] })
createServer(observe(joining)).listen(Number(port), '127.0.0.1')

const group = await joining
console.log(`${group.self.name} is in the group: http://127.0.0.1:${port}/`)
group.on('message', message => console.log(`${message.from.name}: ${message.text()}`))
