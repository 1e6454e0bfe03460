import { createHash } from 'node:crypto'
import type { Transaction } from 'tutti/transactions'

const digestOf = (text: string): Buffer => createHash('sha256').update(text).digest()

/** The databases of a server share these identifiers, so each participant has a prefix of its own. */
export const gidOf = ({ scope, id }: Pick<Transaction, 'scope' | 'id'>): string =>
  `tutti:${digestOf(scope).toString('hex', 0, 8)}:${id}`

/** The key of an advisory lock. */
export const lockOf = (name: string): string => String(digestOf(name).readBigUInt64BE() >> 1n)
