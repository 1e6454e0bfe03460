import { jetstream } from '@nats-io/jetstream'
import { connect as connect3 } from '@nats-io/transport-node'
import { Redis as Redis6 } from 'ioredis'
import { Redis as Redis5 } from 'ioredis-5'
import { connect, type NatsConnection } from 'nats'
import { createClient } from 'redis'
import { type ExportStream, type JetStreamClient, jetStream, type RedisClient, redisStream } from 'tutti/export'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { freePort } from '../../ports.js'
import { isInstalled, nats, RunningServer, redis } from './export-servers.js'

/** Every supported client library, against a real server. */

const MESSAGES = Array.from({ length: 40 }, (_, i) => ({
  token: 2n ** 60n + BigInt(i),
  from: 'a',
  data: Buffer.from([0xff, 0, i]),
}))
const LATER = { ...MESSAGES[0], token: 2n ** 61n }
const DATA = MESSAGES.map(({ data }) => data)

/** Writes as an exporter does. */
async function fill(stream: ExportStream, batch: number): Promise<void> {
  for (;;) {
    const last = await stream.last()
    const rest = MESSAGES.filter(({ token }) => token > last)
    if (rest.length === 0) return
    await stream.append(rest.slice(0, batch))
  }
}

describe.skipIf(!isInstalled(redis))('Redis', () => {
  let host: RunningServer
  let admin: Redis5
  beforeAll(async () => {
    host = await RunningServer.start(redis)
    admin = new Redis5(`redis://${host.url}`)
  })
  afterAll(() => {
    admin.disconnect()
    return host.stop()
  })

  type Client = RedisClient & { watch(key: string): unknown; quit(): unknown }
  const keyPrefix = 'shop:'
  test.each<[string, (url: string) => Client | Promise<Client>]>([
    ['ioredis 5', url => new Redis5(url, { keyPrefix })],
    ['ioredis 6', url => new Redis6(url, { keyPrefix, stringNumbers: true })],
    ['ioredis 6 with RESP3 replies', url => new Redis6(url, { keyPrefix, replyMapping: 'resp3' })],
    ['node-redis with RESP2', url => createClient({ url, keyPrefix, RESP: 2 }).connect()],
    ['node-redis with RESP3', url => createClient({ url, keyPrefix, RESP: 3 }).connect()],
  ])('%s', { tags: 'slow' }, async (key, open) => {
    const client = await open(`redis://${host.url}`)
    onTestFinished(async () => void (await client.quit()))
    const stream = redisStream(client, key)
    expect(await stream.last()).toBe(0n)

    await admin.config('SET', 'maxmemory', '1')
    await expect(stream.append(MESSAGES).finally(() => admin.config('SET', 'maxmemory', '0'))).rejects.toThrow(
      'maxmemory',
    )

    await client.watch('stock')
    await admin.incr('shop:stock')
    expect(await stream.append(MESSAGES.slice(0, 2))).toBe(2)
    expect(await stream.last()).toBe(MESSAGES[1].token)
    expect(await stream.append(MESSAGES)).toBe(0)
    await expect(redisStream(client, 'stock').append(MESSAGES)).rejects.toThrow('WRONGTYPE')

    await Promise.all([fill(stream, 3), fill(stream, 7)])
    expect((await admin.xrangeBuffer(keyPrefix + key, '-', '+')).map(([, fields]) => fields[3])).toEqual(DATA)
    await admin.xtrim(keyPrefix + key, 'MAXLEN', 0)
    expect(await stream.last()).toBe(MESSAGES[39].token)

    await admin.xsetid(keyPrefix + key, `${MESSAGES[9].token}-0`)
    expect(await stream.append([LATER])).toBe(0)
    await admin.del(keyPrefix + key)
    expect(await stream.append([LATER])).toBe(0)
  })

  test('a user who may not run scripts exports with transactions', async () => {
    await admin.acl('SETUSER', 'writer', 'on', '>secret', '~*', '+@all', '-@scripting')
    const client = admin.duplicate({ username: 'writer', password: 'secret' })
    onTestFinished(() => client.disconnect())
    const stream = redisStream(client, 'restricted')
    expect(await stream.last()).toBe(0n)
    await client.watch('watched')
    await admin.incr('watched')
    await expect(stream.append(MESSAGES)).rejects.toThrow('aborted')
    await Promise.all([fill(stream, 3), fill(stream, 7)])
    expect((await admin.xrangeBuffer('restricted', '-', '+')).map(([, fields]) => fields[3])).toEqual(DATA)

    await admin.del('restricted')
    expect(await stream.append([LATER])).toBe(0)
    await fill(stream, 40)
    // Redis restarts just before the transaction.
    const multi = client.multi.bind(client)
    client.multi = commands => {
      void client.del('restricted')
      return multi(commands)
    }
    await expect(stream.append([LATER])).rejects.toThrow('has lost messages')
  })
})

describe.skipIf(!isInstalled(nats))('JetStream', { tags: 'slow' }, () => {
  let host: RunningServer
  let admin: NatsConnection
  beforeAll(async () => {
    host = await RunningServer.start(nats)
    admin = await connect({ servers: host.url })
  })
  afterAll(() => admin.close().then(() => host.stop()))

  async function current(): Promise<JetStreamClient> {
    const connection = await connect3({ servers: host.url })
    onTestFinished(() => connection.close())
    return jetstream(connection)
  }

  test.each<[string, () => Promise<JetStreamClient>]>([
    ['nats', async () => admin.jetstream()],
    ['nats-io', current],
  ])('%s', async (name, open) => {
    const client = await open()
    const { streams } = await admin.jetstreamManager()
    await expect(jetStream(client, name).last()).rejects.toThrow('no stream')

    const subjects = [`${name}.audit`, `${name}.billing`]
    await streams.add({ name, subjects: [`${name}.*`] })
    await Promise.all(subjects.flatMap(subject => [3, 7].map(batch => fill(jetStream(client, subject), batch))))
    const length = (await streams.info(name)).state.messages
    const stored = await Promise.all(Array.from({ length }, (_, i) => streams.getMessage(name, { seq: i + 1 })))
    for (const subject of subjects)
      expect(stored.filter(each => each.subject === subject).map(({ data }) => Buffer.from(data))).toEqual(DATA)

    // A stream with one subject has the IDs that release 0.1 reads.
    await streams.add({ name: `${name}-own`, subjects: [name] })
    await fill(jetStream(client, name), 40)
    const { header } = await streams.getMessage(`${name}-own`, { seq: 1 })
    expect(header.get('Nats-Msg-Id')).toBe(`${MESSAGES[0].token}`)

    const own = jetStream(client, name)
    const isLastExact = () => own.last().then(() => own.isLastExact)
    await streams.deleteMessage(`${name}-own`, 20)
    expect(await isLastExact()).toBe(true)
    await streams.deleteMessage(`${name}-own`, 40)
    expect(await isLastExact()).toBe(false)
    await streams.purge(`${name}-own`)
    expect(await isLastExact()).toBe(false)
    await streams.delete(`${name}-own`)
    await streams.add({ name: `${name}-own`, subjects: [name] })
    expect(await isLastExact()).toBe(true)

    expect(() => jetStream(admin as never, name)).toThrow('needs a JetStream client')
    expect(() => jetStream(client, 'orders.*')).toThrow('wildcards')
  })
})

describe.skipIf(!isInstalled(nats))('JetStream with three replicas', { tags: 'slow' }, () => {
  let hosts: RunningServer[]
  let admin: NatsConnection
  beforeAll(async () => {
    const routes = [1, 2, 3].map(() => `nats://127.0.0.1:${freePort()}`)
    const start = (route: string, i: number) => {
      const cluster = ['-n', `n${i}`, '-cluster_name', 'c', '-cluster', route, '-routes', routes.join()]
      return RunningServer.start({ ...nats, args: (port, folder) => [...nats.args(port, folder), ...cluster] })
    }
    hosts = await Promise.all(routes.map(start))
    admin = await connect({ servers: hosts[0].url })
  }, 60_000)
  afterAll(() => admin.close().then(() => Promise.all(hosts.map(host => host.stop()))))

  async function add(config: { name: string; subjects: string[]; max_msg_size?: number }) {
    const { streams } = await admin.jetstreamManager({ checkAPI: false })
    await expect.poll(() => streams.add({ ...config, num_replicas: 3 })).toBeDefined()
    return streams
  }

  test('two exports share a stream, and publish nothing that another subject could displace', async () => {
    const streams = await add({ name: 'shop', subjects: ['shop.*'] })
    const client = admin.jetstream()
    const publish = vi.spyOn(client, 'publish')
    await Promise.all(['shop.audit', 'shop.billing'].map(subject => fill(jetStream(client, subject), 10)))
    expect((await streams.info('shop')).state.messages).toBe(80)
    // A server before 2.10.14 would forget the IDs of refused messages, and so hide their cost.
    expect(publish.mock.calls.filter(([, , options]) => options?.expect?.lastMsgID)).toEqual([])
  })

  test('the successors of a message that has failed are stored at the next attempt', async ({ skip }) => {
    skip(/^2\.1[01]\./.test(admin.info!.version), 'this server keeps the IDs of all messages that it refuses')
    const streams = await add({ name: 'own', subjects: ['own'], max_msg_size: 1_000 })
    const stream = jetStream(admin.jetstream(), 'own')
    await stream.last()
    const messages = MESSAGES.with(5, { ...MESSAGES[5], data: Buffer.alloc(2_000) })
    await expect(stream.append(messages)).rejects.toThrow('size')
    await expect.poll(() => stream.last()).toBe(MESSAGES[4].token)
    expect(await stream.append(MESSAGES.slice(5))).toBe(35)
    expect((await streams.info('own')).state.messages).toBe(40)
  })
})
