import { APPROXIMATE, type ReplicaOptions } from '../contract.js'
import { BrokerDecoder, compactSnapshot, snapshotBroker } from './broker-snapshot.js'
import { type BrokerChange, BrokerState } from './broker-state.js'

export const BROKER_MACHINE: ReplicaOptions<BrokerState, BrokerChange> = {
  [APPROXIMATE]: true,
  expendable: true,
  initial: () => new BrokerState(),
  apply: (state, change) => state.apply(change),
  snapshot: snapshotBroker,
  compactSnapshot,
  decoder: () => new BrokerDecoder(),
  sizeOf: ({ memory }) => memory,
}
