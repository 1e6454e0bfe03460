import { majorityOf } from '../../cluster/options.js'
import { type OutageHistory, type OutageRecord, type StoredView, votes } from './history.js'
import { DiskLedger, type VotingDisks } from './ledger.js'

/**
 * What the rules of recovery demand of a group. With 'open', it may continue or wait, depending on what its members
 * happen to know.
 */
export interface Ruling {
  readonly demand: 'continue' | 'wait' | 'open'
  readonly because: string
}

/** Members that have been left alone for this long have no suspicions and no ballots. */
const QUIET_MS = 3_000
/** Processes that end within this time die together: none of them can have excluded a survivor. */
const TOGETHER_MS = 100

const ruling = (demand: Ruling['demand'], because: string): Ruling => ({ demand, because })

/**
 * Applies the rules of recovery to the end of a history, assuming a healthy network. It looks at which processes run,
 * which hosts are up, which disks work and which views they store. It uses none of the membership code.
 */
export function rule(history: OutageHistory): Ruling {
  const voters = history.running().filter(votes)
  if (voters.length < history.quorumMin) return ruling('wait', 'too few servers run')
  const healthy = voters.filter(start => !history.hasBadDisk(start))
  if (!healthy.some(({ role }) => role === 'server')) return ruling('open', 'no server with the application works')
  if (history.scope.hasLogs) return ruleWithLogs(history, voters, healthy)
  return ruleWithoutLogs(history, voters)
}

type Processes = readonly OutageRecord<'start'>[]

function ruleWithLogs(history: OutageHistory, voters: Processes, healthy: Processes): Ruling {
  const { servers, size } = history.scope
  const ledger = new DiskLedger(history)
  if (ledger.newest === undefined) {
    if (healthy.length >= servers) return ruling('continue', 'all servers are there for the first founding')
    return size === 'servers' && voters.length < servers
      ? ruling('wait', 'the first founding needs all servers')
      : ruling('open', 'the group has not been founded')
  }
  const [present, working] = [voters, healthy].map(starts => new Set(starts.map(({ disk }) => disk!)))
  const mayDecide = (view: StoredView): boolean => {
    const isThere = (disk?: string) => disk === undefined || present.has(disk)
    const seats = ledger.seatsOf(view)
    return seats ? count(seats, isThere) >= majorityOf(seats.length) : isQuorum(ledger.votersOf(view), isThere)
  }
  const canDecide = (view: StoredView): boolean => {
    const works = (disk?: string) => disk !== undefined && working.has(disk)
    const hasMajority = (seats: VotingDisks) => count(seats, works) >= majorityOf(Math.max(servers, seats.length))
    const [seats, former] = [ledger.seatsOf(view), ledger.formerSeatsOf(view)]
    return (seats ? hasMajority(seats) : isQuorum(ledger.votersOf(view), works)) && (!former || hasMajority(former))
  }
  const votesOf = ledger.seatsOf(ledger.newest) ? 'a majority of the seats' : 'a quorum of the last view'
  const everyDisk = new Set(history.all('start').flatMap(({ disk }) => disk ?? []))
  if (!ledger.viewsKnownTo(everyDisk).some(mayDecide)) return ruling('wait', `${votesOf} is missing`)
  if (healthy.length < history.quorumMin) return ruling('open', 'too few disks work')
  return ledger.viewsKnownTo(working).every(canDecide)
    ? ruling('continue', `${votesOf} is there`)
    : ruling('open', 'a change of the voters is open, or their disks are bad')
}

function ruleWithoutLogs(history: OutageHistory, voters: Processes): Ruling {
  const views = voters.flatMap(({ process }) => history.viewAt(process) ?? [])
  const lineages = new Set(views.map(({ lineage }) => lineage))
  const related = history.all('view').filter(({ lineage }) => lineages.has(lineage))
  const { size, servers, hasAllStakeholders } = history.scope
  const lacksStakeholders = size === 'servers' && voters.length < servers
  if (lacksStakeholders && hasAllStakeholders && related.every(view => sizeOf(view) < servers))
    return ruling('wait', 'a new lineage needs all servers')
  if (views.length === 0)
    return lacksStakeholders ? ruling('open', 'a server is missing') : ruling('continue', 'all servers begin anew')
  const newestOf = (all: readonly OutageRecord<'view'>[]): OutageRecord<'view'>[] =>
    [...lineages].map(lineage => all.filter(view => view.lineage === lineage).reduce(later))
  const newest = newestOf(related)
  const holds = (view: OutageRecord<'view'>) => holdsMap(history, view)
  const mayGoOn = (view: OutageRecord<'view'>) => !lacksStakeholders || hasWritten(history, view)
  if (newest.some(view => hasLivingQuorum(history, view) && holds(view) && mayGoOn(view))) {
    // Rule 10: a member without a quorum does not move to a lighter lineage.
    return count(voters, ({ process }) => !awaitsSilentHost(history, process)) >= history.quorumMin
      ? ruling('continue', 'a quorum of the last view lives')
      : ruling('open', 'the servers that it lacks wait for a silent host')
  }
  if (lacksStakeholders) return ruling('open', 'a new lineage may need all servers')

  const missing = [...views, ...newest]
    .flatMap(view => votersOf(history, view))
    .filter(start => isStopped(history, start))
  if (missing.some(start => mayPassForAlive(history, start))) return ruling('open', "a missing voter's host is silent")
  const former = related.flatMap(view => votersOf(history, view))
  if (!newest.some(holds) && former.some(start => isSilent(history, start)))
    return ruling('open', 'the host of a former holder of the map is silent')
  // The newest survivor counts by its own view. It cannot know the views that the dead have installed without it.
  const known = newestOf(views)
  const needed = history.quorumMin > 1 ? history.quorumMin : Math.max(...known.map(sizeOf))
  if (voters.length >= needed) return ruling('continue', 'the missing voters are dead, and enough processes are there')
  return newest.some(view => holds(view) && diedTogether(history, view))
    ? ruling('continue', 'the missing voters certainly died in the last view')
    : ruling('open', 'the dead may have gone on, and too few processes are there')
}

/** Without logs, a member whose view has a silent voter may wait for it, even beside a group that has begun anew. */
export function awaitsSilentHost(history: OutageHistory, process: string): boolean {
  const view = history.viewAt(process)
  if (history.scope.hasLogs || view === undefined || hasLivingQuorum(history, view)) return false
  return votersOf(history, view).some(start => isStopped(history, start) && mayPassForAlive(history, start))
}

const count = <T>(list: readonly T[], isCounted: (each: T) => boolean): number => list.filter(isCounted).length

/** More than half, or half with the most senior one. */
function isQuorum<T>(voters: readonly T[], isThere: (voter: T) => boolean): boolean {
  const twice = 2 * count(voters, isThere)
  return twice > voters.length || (twice === voters.length && isThere(voters[0]))
}

const sizeOf = ({ voters, others }: OutageRecord<'view'>): number => voters.length + others.length

/** Whether the lineage of that view has confirmed a write, and so is established. */
const hasWritten = (history: OutageHistory, { lineage }: OutageRecord<'view'>): boolean =>
  history.confirmed('write').some(({ outcome }) => history.viewAt(outcome.process, outcome.atMs)?.lineage === lineage)

const later = (a: OutageRecord<'view'>, b: OutageRecord<'view'>): OutageRecord<'view'> => (b.id > a.id ? b : a)

const isStopped = (history: OutageHistory, { process }: OutageRecord<'start'>): boolean =>
  history.stopMs(process) < Infinity

const isSilent = (history: OutageHistory, { host }: OutageRecord<'start'>): boolean =>
  history.all('power').findLast(power => power.host === host)?.isOn === false

/**
 * Whether the host of a dead process has given up that process's address before the network let it answer there. The
 * simulated address is silent while the successor that has moved away from it runs.
 */
function isVacated(history: OutageHistory, dead: OutageRecord<'start'>): boolean {
  const last = history.all('endpoint', dead.process).at(-1)
  return history.running().some(({ process }) => {
    const [first, moved] = history.all('endpoint', process)
    if (moved === undefined || first.endpoint !== last?.endpoint) return false
    const network = history.upTo(moved).all('network').at(-1)
    return network?.isHealthy === false && network.atMs <= first.atMs
  })
}

/** Whether nothing answers at the address of a dead process, so that the survivors have no proof of its death. */
const mayPassForAlive = (history: OutageHistory, dead: OutageRecord<'start'>): boolean =>
  isSilent(history, dead) || isVacated(history, dead)

/**
 * The processes that vote in a view: those that have installed it, or else the last of each name that was in its
 * lineage.
 */
function votersOf(history: OutageHistory, view: OutageRecord<'view'>): OutageRecord<'start'>[] {
  const installs = history.all('view').filter(({ lineage, id }) => lineage === view.lineage && id <= view.id)
  return view.voters.map(name => {
    const named = history.all('start').filter(start => start.name === name && start.atMs <= view.atMs)
    return named.findLast(({ process }) => installs.some(each => each.process === process)) ?? named.at(-1)!
  })
}

/** Whether the process runs, and that view is its current one. */
function isIn(history: OutageHistory, start: OutageRecord<'start'>, view: OutageRecord<'view'>): boolean {
  const own = history.viewAt(start.process)
  if (isStopped(history, start) || own?.lineage !== view.lineage || own.id !== view.id) return false
  return history.all('excluded', start.process).every(({ atMs }) => atMs < own.atMs)
}

const hasLivingQuorum = (history: OutageHistory, view: OutageRecord<'view'>): boolean =>
  isQuorum(votersOf(history, view), start => isIn(history, start, view))

/** Whether a server in the view has got the map since it entered the group. */
function holdsMap(history: OutageHistory, view: OutageRecord<'view'>): boolean {
  return votersOf(history, view).some(start => {
    const { process } = start
    const gotMs = history.all('copy', process).at(-1)?.atMs ?? -Infinity
    const entered = history.all('view', process).find(({ lineage }) => lineage === view.lineage)
    const hasStayed = history.all('excluded', process).every(({ atMs }) => atMs < gotMs)
    return isIn(history, start, view) && hasStayed && gotMs >= entered!.atMs
  })
}

/** Whether the missing voters of a quiet view were killed at once, and their hosts have refused packets ever since. */
function diedTogether(history: OutageHistory, view: OutageRecord<'view'>): boolean {
  const dead = votersOf(history, view).filter(start => isStopped(history, start))
  const stops = dead.map(({ process }) => history.stopMs(process))
  const firstMs = Math.min(...stops)
  const quietMs = firstMs - QUIET_MS
  const wasQuiet = [
    ...history.all('start'),
    ...history.all('stop'),
    ...history.all('call').filter(({ op }) => op === 'leave'),
  ].every(({ atMs }) => atMs < quietMs || atMs >= firstMs)
  return (
    Math.max(...stops) - firstMs <= TOGETHER_MS &&
    view.atMs <= quietMs &&
    wasQuiet &&
    !history.wasDisturbed(quietMs, Infinity) &&
    history.all('power').every(({ atMs }) => atMs < quietMs)
  )
}
