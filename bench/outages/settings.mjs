export const SETTINGS = {
  /** How long a host or the switch is down. */
  downSeconds: 5,
  /** A store that has not recovered after this time needs an operator. */
  patienceSeconds: 30,
}

/** Of each of the three clients. */
export const WRITE_INTERVAL_MS = 30

/** A clock that all processes of the machine share. */
export const nowMs = () => Number(process.hrtime.bigint()) / 1e6
