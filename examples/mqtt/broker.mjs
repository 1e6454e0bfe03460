/** An MQTT broker. The MQTT clients of all brokers that run this file receive each other's messages. */
import { createServer } from 'node:net'
import { Aedes } from 'aedes'
import { join } from 'tutti'
import { MQEmitterTutti } from 'tutti/mqemitter'

const group = await join('factory', { leaveOn: ['SIGINT', 'SIGTERM'], partition: 'continue' })
// On SIGINT or SIGTERM, `leaveOn` leaves the group and exits. Any other `left` event is a fatal error: exit with 1.
group.on('left', () => setImmediate(process.exit, 1))

const mq = new MQEmitterTutti(group)
const broker = await Aedes.createBroker({ mq, persistence: mq.persistence })
const server = createServer(broker.handle)
server.listen(process.argv[2] ?? 1883, () => console.log(`mqtt://localhost:${server.address().port}`))
