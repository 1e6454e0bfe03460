import type { Exported } from './backlog.js'
import type { ExportStream } from './stream.js'

/** The part of an `ioredis` client that an export needs where it cannot run scripts. */
export interface TransactionClient {
  xinfo(subcommand: 'STREAM', key: string): Promise<unknown>
  multi(commands: unknown[][]): { exec(): Promise<[error: Error | null, result: unknown][] | null> }
}

/** Writes a stream with MULTI, for servers whose ACL forbids EVAL. */
export function transactionWriter(redis: TransactionClient, key: string): Pick<ExportStream, 'last' | 'append'> {
  const xadd = ({ token, from, data }: Exported): unknown[] => [
    'xadd',
    key,
    `${token}-0`,
    'from',
    from,
    'data',
    Buffer.from(data),
  ]
  return {
    async last() {
      try {
        const reply = await redis.xinfo('STREAM', key)
        const fields: unknown[] = Array.isArray(reply) ? reply : Object.entries(reply as object).flat()
        return BigInt(String(fields[fields.indexOf('last-generated-id') + 1]).split('-')[0])
      } catch (error) {
        if (String(error).includes('no such key')) return 0n
        throw error
      }
    },
    async append(messages) {
      const results = await redis
        .multi(messages.map(xadd))
        .exec()
        .catch(error => Promise.reject(error.previousErrors?.[0] ?? error))
      if (results?.length !== messages.length)
        throw new Error('Redis aborted the transaction, because a watched key changed')
      const errors = results.flatMap(([error]) => error ?? [])
      const failure = errors.find(({ message }) => !message.includes('equal or smaller'))
      if (failure !== undefined) throw failure
      return errors.length === 0 ? messages.length : 0
    },
  }
}
