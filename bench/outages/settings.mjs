export const SETTINGS = {
  /** How long a host or the switch is down. It exceeds tutti's failure timeout (3 s) and etcd's election timeout (2 s). */
  downSeconds: 5,
  /** A store that has not recovered after this time needs an operator. */
  patienceSeconds: 30,
}

/** Each of the three clients begins a write at this interval. */
export const WRITE_INTERVAL_MS = 30

/** A clock that all processes of the machine share. */
export const nowMs = () => Number(process.hrtime.bigint()) / 1e6
