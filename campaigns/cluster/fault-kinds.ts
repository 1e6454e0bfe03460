/** The faults of all workloads, and how often each is drawn relative to the others. */
export const WEIGHTS = {
  crash: 4,
  'crash at a step': 2,
  'crash of several': 2,
  'crash of all': 3,
  'restart with a late network': 2,
  'restart behind a partition': 2,
  'restart during a stall': 3,
  'graceful restart': 3,
  'several leavers': 1,
  'rolling restart': 1,
  'confirm off and on': 3,
  pause: 3,
  'repeated pauses': 1,
  suspension: 1,
  'address change': 2,
  partition: 4,
  'rejecting firewall': 3,
  'packet loss': 2,
  'broken link': 1,
  'cuts between clients': 4,
  'forgotten ports': 4,
  'deaf host': 1,
  flapping: 1,
  'long delay': 1,
  'duplication and reordering': 1,
  'slow disk': 2,
  'hung disk': 2,
  'full disk': 2,
  'failing disk': 2,
  'damaged log': 4,
} as const

export type ClusterFault = keyof typeof WEIGHTS
export const CLUSTER_FAULTS = Object.keys(WEIGHTS) as ClusterFault[]

export const DISK_FAULTS = ['slow disk', 'hung disk', 'full disk', 'failing disk'] as const
/** These can end a majority of the processes. */
export const MAJORITY_FAULTS = [
  'crash of several',
  'crash of all',
  'restart behind a partition',
  'restart during a stall',
  'several leavers',
] as const
