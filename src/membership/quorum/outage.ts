/** What a group without logs waits for after it has lost its quorum. */
export interface Outage {
  /** Names of the missing voters that are not known to be dead. */
  readonly silent: readonly string[]
  /** The number of processes with which the group continues once all missing voters are dead. */
  readonly needed: number
}

/** @param missing  names of all missing voters */
export function outageRemedy(missing: readonly string[], { silent, needed }: Outage): string {
  const problem = `the group has lost its quorum without ${missing.join(', ') || 'the missing members'}`
  const reform = 'call reform() at a member that is still running'
  if (silent.length === 0)
    return `${problem}, whose processes have ended: start them again, since the newest survivor continues once ${needed} members are running, or ${reform}`
  const hosts = silent.length === 1 ? 'that host' : 'those hosts'
  return `${problem}, and ${silent.join(', ')} may still be running behind a partition: reconnect or restart ${hosts}, or, if that is impossible, ${reform}`
}
