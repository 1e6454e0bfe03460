import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { ask, WRITES_PER_SECOND } from './cluster.mjs'

export const MISSED_WRITES = 1_000

const metered = (act, prepare) => async (cluster, gapMs) => {
  await prepare?.(cluster)
  await ask(cluster.servers, 'begin', gapMs)
  return () => act(cluster)
}

const checkpoint = ({ servers }) => ask(servers, 'checkpoint')
const rejoin = ({ third }) => third.ask(['open'])

/** Each prepares an operation, starts the servers' meters, and returns the function to be timed. */
export const OPERATIONS = {
  checkpoint: metered(checkpoint),
  'lone-checkpoint': metered(({ third }) => third.ask(['checkpoint'])),
  restart: metered(rejoin, cluster => cluster.replaceThird({ keepsDisk: true })),
  'new-disk': metered(rejoin, cluster => cluster.replaceThird({ keepsDisk: false })),
  backup: metered(cluster => cluster.tutti('backup', `${cluster.dir}/${randomUUID()}.backup`)),
  verify: metered(cluster => cluster.tutti('state', '--verify')),
  async exclusion({ healthy, third }, gapMs) {
    const returned = third.ask(['stall', gapMs])
    await Promise.all([ask(healthy, 'awaitMembers', 2), delay((1_000 * MISSED_WRITES) / WRITES_PER_SECOND)])
    await ask(healthy, 'begin', gapMs)
    return () => {
      third.signal('SIGCONT')
      return returned
    }
  },
}

export const DAILY_OPERATIONS = {
  'checkpoint while open': metered(checkpoint),
  'checkpoint while closed': metered(checkpoint, ({ servers }) => ask(servers, 'closeDays')),
}
