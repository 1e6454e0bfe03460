import { at, type Finding, type WorkloadCheckers } from '../../cluster/checker.js'
import { type LeaseException, oneHolderOf } from '../../cluster/leases.js'
import type { ReplicaHistory, ReplicaRecord } from './history.js'

/** In the end, every replica has every confirmed write. No warning excuses a loss. */
function* noLostWrite(history: ReplicaHistory): Generator<Finding> {
  for (const { process, writes } of history.all('final')) {
    const kept = new Set(writes)
    const lost = history.all('confirmed').filter(({ write }) => !kept.has(write))
    if (lost.length > 0)
      yield { process, what: `lacks ${lost.length} writes, first one that ${lost[0].process} confirmed ${at(lost[0])}` }
  }
}

/** After each fault, the lock is granted, and each replica writes. One beyond `servers` may be removed instead. */
function* noStuckGroup(history: ReplicaHistory): Generator<Finding> {
  for (const [i, calm] of history.all('calm').entries()) {
    const atMs = history.all('deadline').at(i)?.atMs ?? Infinity
    const isInTime = (entry: ReplicaRecord): boolean => entry.atMs >= calm.atMs && entry.atMs <= atMs
    const since = `since the network has worked, ${at(calm)}`
    const idle = calm.replicas.filter(process => !history.all('confirmed', process).some(isInTime))
    const hasServers = calm.replicas.length - idle.length >= calm.servers
    for (const process of idle)
      if (!(hasServers && history.all('dismissed', process).some(isInTime)))
        yield { process, atMs, what: `has not written ${since}` }
    if (!history.all('grant').some(isInTime)) yield { process: 'the group', atMs, what: `has granted no lock ${since}` }
  }
}

export const REPLICA_CHECKERS: WorkloadCheckers<ReplicaHistory, LeaseException> = {
  'no-lost-write': noLostWrite,
  'one-holder': history =>
    oneHolderOf<ReplicaRecord, ReplicaRecord<'grant'>>({
      entries: history.entries,
      pauses: [],
      ends: (entry, { token }) => entry.type === 'release' && entry.token === token,
      areExclusive: () => true,
    }),
  'no-stuck-group': noStuckGroup,
  'no-errors': history =>
    history.all('error').map(({ process, atMs, message }) => ({ process, atMs, what: `${message} ${at({ atMs })}` })),
}
