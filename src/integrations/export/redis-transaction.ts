import type { Exported } from './backlog.js'
import { StreamLoss } from './stream.js'

/** The part of an `ioredis` client that an export needs where it cannot run scripts. */
export interface TransactionClient {
  xinfo(subcommand: 'STREAM', key: string): Promise<unknown>
  multi(commands: unknown[][]): { exec(): Promise<[error: Error | null, result: unknown][] | null> }
}

export interface RedisWriter {
  last(): Promise<bigint>
  /** Appends nothing unless the stream ends with the token `after`. */
  append(messages: readonly Exported[], after: bigint): Promise<number>
}

/** Writes a stream with MULTI, for servers whose ACL forbids EVAL. */
export function transactionWriter(redis: TransactionClient, key: string): RedisWriter {
  const xadd = ({ token, from, data }: Exported): unknown[] => [
    'xadd',
    key,
    `${token}-0`,
    'from',
    from,
    'data',
    Buffer.from(data),
  ]
  const last = (): Promise<bigint> => redis.xinfo('STREAM', key).then(lastTokenOf, zeroIfMissing)
  return {
    last,
    async append(messages, after) {
      if ((await last()) !== after) return 0
      // MULTI has no conditions, and a client repeats it after a restart of Redis. So it reads the position once more.
      const results = await redis
        .multi([['xinfo', 'STREAM', key], ...messages.map(xadd)])
        .exec()
        .catch(error => Promise.reject(error.previousErrors?.[0] ?? error))
      if (results?.length !== 1 + messages.length)
        throw new Error('Redis aborted the transaction, because a watched key changed')
      const [[infoError, info], ...added] = results
      const errors = added.flatMap(([error]) => error ?? [])
      const failure = errors.find(({ message }) => !message.includes('equal or smaller'))
      if (failure !== undefined) throw failure
      if ((infoError ? zeroIfMissing(infoError) : lastTokenOf(info)) < after) throw new StreamLoss(`redis ${key}`)
      return errors.length === 0 ? messages.length : 0
    },
  }
}

function lastTokenOf(info: unknown): bigint {
  const fields: unknown[] = Array.isArray(info) ? info : Object.entries(info as object).flat()
  return BigInt(String(fields[fields.indexOf('last-generated-id') + 1]).split('-')[0])
}

function zeroIfMissing(error: unknown): bigint {
  if (String(error).includes('no such key')) return 0n
  throw error
}
