import type { Recorded, WorkloadHistory } from '../../cluster/history.js'
import type { LineageObservation } from '../lineages/history.js'

export type ReplicaObservation =
  | LineageObservation
  /** The network works, and these processes run. The group needs `servers` of them. */
  | { readonly type: 'calm'; readonly replicas: readonly string[]; readonly servers: number }
  /** The operator removes this process, which has been told that the group has all its servers. */
  | { readonly type: 'dismissed' }
  /** The operator has seen the group recover, or has given up. */
  | { readonly type: 'deadline' }

export type ReplicaRecord<Type extends ReplicaObservation['type'] = ReplicaObservation['type']> = Recorded<
  ReplicaObservation,
  Type
>

export type ReplicaHistory = WorkloadHistory<ReplicaObservation>
