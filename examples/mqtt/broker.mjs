/** An MQTT broker. The MQTT clients of all brokers that run this file receive each other's messages. */
import { createServer } from 'node:net'
import { Aedes } from 'aedes'
import { join } from 'tutti'
import { MQEmitterTutti } from 'tutti/mqemitter'

const group = await join('factory', { leaveOn: ['SIGINT', 'SIGTERM'], partition: 'continue' })

const mq = new MQEmitterTutti(group)
const broker = await Aedes.createBroker({ mq, persistence: mq.persistence })
const server = createServer(broker.handle)
server.listen(process.argv[2] ?? 1883, () => console.log(`mqtt://localhost:${server.address().port}`))
