import { jetstream } from '@nats-io/jetstream'
import { connect as connect3 } from '@nats-io/transport-node'
import { Redis as Redis6 } from 'ioredis'
import { Redis as Redis5 } from 'ioredis-5'
import { connect, type NatsConnection } from 'nats'
import { createClient } from 'redis'
import { type ExportStream, type JetStreamClient, jetStream, type RedisClient, redisStream } from 'tutti/export'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { isInstalled, nats, RunningServer, redis } from './export-servers.js'

/** Every supported client library, against a real server. */

const MESSAGES = Array.from({ length: 40 }, (_, i) => ({
  token: 2n ** 60n + BigInt(i),
  from: 'a',
  data: Buffer.from([0xff, 0, i]),
}))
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

    expect(() => jetStream(admin as never, name)).toThrow('needs a JetStream client')
    expect(() => jetStream(client, 'orders.*')).toThrow('wildcards')
  })
})
