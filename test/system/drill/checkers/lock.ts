import { type Leases, oneHolderOf, risingTokensOf } from '../../../../campaigns/cluster/leases.js'
import type { DrillHistory, Entry } from '../history.js'

type Grant = Omit<Entry<'grant'>, 'token'> & { readonly token: bigint }

const leasesOf = (history: DrillHistory): Leases<Entry | Grant, Grant> => ({
  entries: history.entries.map(entry => (entry.type === 'grant' ? { ...entry, token: BigInt(entry.token) } : entry)),
  pauses: history.all('pause'),
  ends: (entry, { token }) => entry.type === 'release' && BigInt(entry.token) === token,
  areExclusive: () => true,
})

export const oneHolder = (history: DrillHistory) => oneHolderOf(leasesOf(history))
export const risingTokens = (history: DrillHistory) => risingTokensOf(leasesOf(history))
