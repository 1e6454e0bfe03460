import { at, type Finding, type WorkloadCheckers } from '../../cluster/checker.js'
import { type LeaseException, type Leases, oneHolderOf, risingTokensOf } from '../../cluster/leases.js'
import type { LineageHistory, LineageRecord } from './history.js'

const nameOf = (confirmed: LineageRecord<'confirmed'>): string =>
  `write ${confirmed.write} to the ${confirmed.store}, which ${confirmed.process} had confirmed ${at(confirmed)}`

/**
 * A confirmed write can end only with the last process that has it. So no process ever gives one up, whatever it
 * reports, and in the end all processes have what any of them has.
 */
function* noLoss(history: LineageHistory): Generator<Finding> {
  const finals = history.all('final')
  for (const confirmed of history.all('confirmed')) {
    const has = ({ writes }: { readonly writes: readonly number[] }): boolean => writes.includes(confirmed.write)
    const drop = history.all('dropped').find(each => each.atMs >= confirmed.atMs && has(each))
    const [holder, lacking] = [finals.find(has), finals.find(each => !has(each))]
    if (drop !== undefined) yield { process: drop.process, atMs: drop.atMs, what: `lost ${nameOf(confirmed)}` }
    else if (holder !== undefined && lacking !== undefined)
      yield { process: lacking.process, what: `lacks ${nameOf(confirmed)}, although ${holder.process} has it` }
  }
}

const leasesOf = (history: LineageHistory): Leases<LineageRecord, LineageRecord<'grant'>> => ({
  entries: history.entries,
  pauses: history.all('pause'),
  ends: (entry, { token }) => entry.type === 'release' && entry.token === token,
  areExclusive: () => true,
})

export const LINEAGE_CHECKERS: WorkloadCheckers<LineageHistory, LeaseException> = {
  'no-loss': noLoss,
  'one-holder': history => oneHolderOf(leasesOf(history)),
  'rising-tokens': history => risingTokensOf(leasesOf(history)),
  'no-errors': history =>
    history.all('error').map(({ process, atMs, message }) => ({ process, atMs, what: `${message} ${at({ atMs })}` })),
}
