// Each function connects through the usual library of its system. A process loads only one. The result has:
// - `prepare()`, which a publisher calls first;
// - `publish(topic, value)`, which resolves when the servers have confirmed the message;
// - `subscribe(pattern, from)`, where `from` is 'start', 'now', a `Date` or a cursor. It resolves with a function
//   `read(listener)`, which calls `listener(value, cursor)` until that returns true, and then ends the subscription.

import { createRequire } from 'node:module'
import { untilElected } from '../peers/until-elected.mjs'
import { ALL } from './messages.mjs'

const STREAM = 'bench'
/** The client's default of 100 is slower. More gains nothing, nor does a push consumer. Direct gets are slower too. */
const PULLED_MESSAGES = 2_000

export const CLIENTS = {
  /** @param build  the directory of a built checkout */
  async tutti({ build, group, ...options }) {
    const { resolve } = createRequire(`${build}/package.json`)
    const { join } = await import(resolve('tutti'))
    const { TopicBus } = await import(resolve('tutti/bus'))
    const bus = new TopicBus(await join(group, { ...options, voter: false, waiting: () => {} }))
    return {
      prepare() {},
      publish: (topic, value) => bus.publish(topic, value),
      subscribe(pattern, from) {
        const subscription = bus.subscribe(pattern, { from })
        return async listener => {
          for await (const { data, cursor } of subscription) if (listener(data, cursor)) break
        }
      },
    }
  },

  /**
   * @param urls  by the name of each server
   * @param placement  where a consumer lives, and which server the client reads from. See `placeConsumer`
   */
  async jetstream({ urls, tls, placement }) {
    const { connect } = await import('@nats-io/transport-node')
    const { jetstream, jetstreamManager } = await import('@nats-io/jetstream')
    const names = Object.keys(urls)
    const options = { noRandomize: true, ignoreClusterUpdates: true, maxReconnectAttempts: -1, reconnectTimeWait: 50 }
    const [connections, clients] = [{}, {}]
    for (const name of names) {
      connections[name] = await untilElected(() => connect({ ...options, tls, servers: urls[name] }))
      clients[name] = jetstream(connections[name], { timeout: 60_000 })
    }
    const manager = await jetstreamManager(connections[names[0]], { checkAPI: false, timeout: 2_000 })
    const streamLeader = async () => (await manager.streams.info(STREAM)).cluster.leader
    let publisher
    return {
      async prepare() {
        const config = { name: STREAM, subjects: [ALL.pattern], storage: 'file', num_replicas: names.length }
        await untilElected(() => manager.streams.add(config))
        publisher = clients[await untilElected(streamLeader)]
      },
      publish: (topic, value) => publisher.publish(topic, JSON.stringify(value)),
      async subscribe(pattern, from) {
        const config = { ...FASTEST_CONSUMER, filter_subject: pattern, ...startOf(from) }
        const { info, server } = await placeConsumer(manager, config, placement, names, streamLeader)
        const consumer = clients[server].consumers.getConsumerFromInfo(info)
        return async listener => {
          const { promise, resolve, reject } = Promise.withResolvers()
          let isDone = false
          const callback = message => {
            try {
              isDone ||= listener(message.json(), message.seq)
              if (isDone) resolve()
            } catch (error) {
              reject(error)
            }
          }
          const messages = await consumer.consume({ max_messages: PULLED_MESSAGES, callback })
          await promise
          messages.stop()
          await consumer.delete()
        }
      },
    }
  },
}

/** The configuration of an ordered consumer. It lasts while a log is filled, although nobody reads it then. */
const FASTEST_CONSUMER = { ack_policy: 'none', num_replicas: 1, mem_storage: true, inactive_threshold: 3_600e9 }

function startOf(from) {
  if (from === 'start') return { deliver_policy: 'all' }
  if (from === 'now') return { deliver_policy: 'new' }
  if (from instanceof Date) return { deliver_policy: 'by_start_time', opt_start_time: from.toISOString() }
  return { deliver_policy: 'by_start_sequence', opt_start_seq: from + 1 }
}

/**
 * The cluster puts a consumer on a random server. Without a `placement`, the client reads from that server, which saves
 * a hop. With `{ rank }`, it reads from a fixed server, as a client with one connection does. With `isBalanced` too,
 * it creates consumers until one is on the server that spreads the traffic best.
 */
async function placeConsumer(manager, config, placement, names, streamLeader) {
  const add = () => untilElected(() => manager.consumers.add(STREAM, config))
  let info = await add()
  if (placement === undefined) return { info, server: info.cluster.leader }
  if (!placement.isBalanced) return { info, server: names[placement.rank % names.length] }
  // The leader comes last, because it also sends each message to the two other servers.
  const leader = await streamLeader()
  const server = [...names.filter(name => name !== leader), leader][placement.rank % names.length]
  for (; info.cluster.leader !== server; info = await add()) await manager.consumers.delete(STREAM, info.name)
  return { info, server }
}
