import type { Exported } from './backlog.js'
import type { ExportStream } from './stream.js'

/** The part of an `ioredis` client that the export uses. */
export interface RedisClient {
  xinfo(subcommand: 'STREAM', key: string): Promise<unknown>
  multi(commands: unknown[][]): { exec(): Promise<[error: Error | null, result: unknown][] | null> }
}

/**
 * A Redis stream for `exportTo`. The ID of an entry is `<token>-0`, and its fields are `from`, the name of the sender, and `data`. Redis refuses an ID that is
 * not higher than the last one, even if that entry is deleted. So no message comes twice.
 */
export function redisStream(redis: RedisClient, key: string): ExportStream {
  return {
    name: `redis ${key}`,
    async last() {
      try {
        const fields = (await redis.xinfo('STREAM', key)) as unknown[]
        const id = fields[fields.indexOf('last-generated-id') + 1]
        return BigInt(String(id).split('-')[0])
      } catch (error) {
        if (String(error).includes('no such key')) return 0n
        throw error
      }
    },
    async append(messages) {
      // A transaction: either all commands run, or none. Otherwise a message could be refused, and a later one stored.
      const results = await redis.multi(messages.map(message => command(key, message))).exec()
      const errors = (results ?? []).flatMap(([error]) => error ?? [])
      if (errors.length === 0) return messages.length
      if (errors.every(({ message }) => message.includes('equal or smaller'))) return 0
      throw errors[0]
    },
  }
}

function command(key: string, { token, from, data }: Exported): unknown[] {
  const fields = { from, data: Buffer.from(data.buffer, data.byteOffset, data.length) }
  return ['xadd', key, `${token}-0`, ...Object.entries(fields).flat()]
}
