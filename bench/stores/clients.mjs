// Each function connects to a store through its usual library, and returns `set` and `get`. A process loads only one.
// The stores of ../majority and ../embedding also have `isLeader` and `disconnect`.
export const CLIENTS = {
  async tutti({ group, ...options }) {
    const { join } = await import('tutti')
    const { ReplicatedMap } = await import('tutti/map')
    const member = await join(group, options)
    const isLeader = () => member.view.members[0].name === options.name
    return Object.assign(await ReplicatedMap.open(member, 'bench'), { isLeader, disconnect: () => member.leave() })
  },
  async etcd({ url }) {
    const { Etcd3 } = await import('etcd3')
    const client = new Etcd3({ hosts: url })
    const isLeader = () => client.maintenance.status().then(({ leader, header }) => leader === header.member_id)
    return {
      isLeader,
      disconnect: () => client.close(),
      set: (key, value) => client.put(key).value(value).exec(),
      get: key => client.get(key).string(),
    }
  },
  async nats({ url }) {
    const { connect } = await import('@nats-io/transport-node')
    const { Kvm } = await import('@nats-io/kv')
    const bucket = await new Kvm(await connect({ servers: url })).open('bench')
    return { set: (key, value) => bucket.put(key, value), get: async key => (await bucket.get(key))?.string() }
  },
  async redis({ url }) {
    const { Redis } = await import('ioredis')
    return new Redis(url, { enableAutoPipelining: true })
  },
}
