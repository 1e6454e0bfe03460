import { TuttiError } from 'tutti'
import { type RedisWriter, type TransactionClient, transactionWriter } from './redis-transaction.js'
import type { ExportStream } from './stream.js'

type Argument = string | Buffer

interface IoRedis {
  readonly xadd: unknown
  eval(script: string, keyCount: number, ...args: Argument[]): Promise<unknown>
}

interface NodeRedis {
  readonly xAdd: unknown
  eval(script: string, options: { keys: string[]; arguments: Argument[] }): Promise<unknown>
}

/** A client of `ioredis` or of `redis` (node-redis). */
export type RedisClient = IoRedis | NodeRedis | TransactionClient

const FORBIDDEN = /NOPERM|unknown command|user executing the script|ACL failure/i

// Scripts always get the client's key prefix, which XINFO does not, and their replies are the same in RESP2 and RESP3.
// Unlike MULTI, they stop at the first error, and do not interfere with the application's WATCH.
const FIND_LAST = `
local last = '0'
if redis.call('EXISTS', KEYS[1]) == 1 then
  local info = redis.call('XINFO', 'STREAM', KEYS[1])
  for i = 1, #info, 2 do
    if info[i] == 'last-generated-id' then last = string.match(info[i + 1], '%d+') end
  end
end`

const LAST = `${FIND_LAST}
return last`

const APPEND = `${FIND_LAST}
if last ~= ARGV[1] then return 0 end
for i = 2, #ARGV, 3 do
  local reply = redis.pcall('XADD', KEYS[1], ARGV[i], 'from', ARGV[i + 1], 'data', ARGV[i + 2])
  if type(reply) == 'table' and reply.err then
    if string.find(reply.err, 'equal or smaller', 1, true) then return (i - 2) / 3 end
    return reply
  end
end
return (#ARGV - 1) / 3`

/**
 * Makes a Redis stream the target of `exportTo`. The ID of an entry is `<token>-0`, and its fields are `from` (the name
 * of the sender) and `data`. Redis refuses an ID that is not higher than the last one, even if that entry has been
 * deleted, so no message is stored twice. Each append names its predecessor, so none is stored behind lost entries.
 */
export function redisStream(redis: RedisClient, key: string): ExportStream {
  const hasScripts = typeof (redis as IoRedis)?.eval === 'function'
  const hasTransactions = typeof (redis as TransactionClient)?.xinfo === 'function'
  if (!hasScripts && !hasTransactions)
    throw new TuttiError(
      'ERR_TUTTI_OPTION',
      'redisStream needs a client of ioredis or redis. If it is a promise, await it',
    )
  if (typeof key !== 'string') throw new TuttiError('ERR_TUTTI_OPTION', 'redisStream needs the key of a stream')
  const fallback = transactionWriter(redis as TransactionClient, key)
  let writer = hasScripts ? scriptWriter(redis as IoRedis | NodeRedis, key) : fallback

  async function attempt<T>(step: (writer: RedisWriter) => Promise<T>): Promise<T> {
    try {
      return await step(writer)
    } catch (error) {
      if (writer === fallback || !hasTransactions || !FORBIDDEN.test(String(error))) throw error
      writer = fallback
      return step(writer)
    }
  }

  /** Token of the last entry, as far as this member knows. */
  let last = 0n
  return {
    name: `redis ${key}`,
    isLastExact: true,
    async last() {
      last = await attempt(writer => writer.last())
      return last
    },
    async append(messages) {
      const appended = await attempt(writer => writer.append(messages, last))
      if (appended > 0) last = messages[appended - 1].token
      return appended
    },
  }
}

function scriptWriter(redis: IoRedis | NodeRedis, key: string): RedisWriter {
  /** Returns the digits with which the reply begins. */
  async function run(script: string, args: Argument[]): Promise<string> {
    const reply = await ('xAdd' in redis
      ? redis.eval(script, { keys: [key], arguments: args })
      : redis.eval(script, 1, key, ...args))
    const digits = /^\d+/.exec(String(reply))
    if (digits === null) throw new Error(`unexpected reply from Redis: ${reply}`)
    return digits[0]
  }

  return {
    last: async () => BigInt(await run(LAST, [])),
    async append(messages, after) {
      const args = messages.flatMap(({ token, from, data }) => [
        `${token}-0`,
        from,
        Buffer.from(data.buffer, data.byteOffset, data.length),
      ])
      return Number(await run(APPEND, [String(after), ...args]))
    },
  }
}
