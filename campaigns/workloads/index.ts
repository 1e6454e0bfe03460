import type { Workload } from '../workload.js'
import { backpressureWorkload } from './backpressure/run.js'
import { type ByzantineWorkloadOptions, byzantineWorkload } from './byzantine/run.js'
import { callsWorkload } from './calls/run.js'
import { entriesWorkload } from './entries/run.js'
import { feedWorkload } from './feed/run.js'
import { lineagesWorkload } from './lineages/run.js'
import { machinesWorkload } from './machines/run.js'
import { messageWorkload } from './messages/campaign.js'
import type { ScheduleOptions } from './messages/schedule.js'
import { outagesWorkload } from './outages/run.js'
import { podsWorkload } from './pods/run.js'
import { recoveryWorkload } from './recovery/run.js'
import { replicasWorkload } from './replicas/run.js'
import { requestsWorkload } from './requests/run.js'
import { shardsWorkload } from './shards/run.js'
import { stateWorkload } from './state/run.js'
import { steadyWorkload } from './steady/run.js'
import { streamsWorkload } from './streams/run.js'
import { topicsWorkload } from './topics/run.js'
import { transactionsWorkload } from './transactions/run.js'

/** The workloads, by their names in `tutti sim --workload`. */
export const WORKLOAD_OF = {
  messages: messageWorkload,
  state: stateWorkload,
  recovery: recoveryWorkload,
  outages: outagesWorkload,
  lineages: lineagesWorkload,
  pods: podsWorkload,
  replicas: replicasWorkload,
  calls: callsWorkload,
  streams: streamsWorkload,
  topics: topicsWorkload,
  requests: requestsWorkload,
  transactions: transactionsWorkload,
  shards: shardsWorkload,
  entries: entriesWorkload,
  machines: machinesWorkload,
  backpressure: backpressureWorkload,
  steady: steadyWorkload,
  byzantine: byzantineWorkload,
  feed: feedWorkload,
} satisfies Record<string, (options: ScheduleOptions & ByzantineWorkloadOptions) => Workload>
