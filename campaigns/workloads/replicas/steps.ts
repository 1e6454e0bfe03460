import { PATIENCE_MS, type ReplicaSet } from './replica-set.js'

/**
 * Something that happens to a group in which all replicas write. Each step keeps within what `servers` guarantees:
 * - Without logs, one server that has all confirmed writes keeps running. Beside a standby, two do.
 * - With a number, a partition meets at most one further process that could begin a group.
 * - No name runs twice.
 */
export interface ReplicaStep {
  /** Default: 1. */
  readonly weight?: number
  /** Default: always. */
  isPossible?(set: ReplicaSet): boolean
  act(set: ReplicaSet): Promise<void>
}

type Separation = 'partition' | 'reject'

/** From the middle of a view change to the end of every timeout. */
const DURATIONS_MS = [25, 700, 2_000, 5_000, 9_000]
/** A standby without a log has stepped out by then. */
const STANDBY_MS = 65_000

const isListed = (set: ReplicaSet): boolean => set.roster !== undefined
const hasNumber = (set: ReplicaSet): boolean => set.roster === undefined
const roomIn = (set: ReplicaSet): number => set.plan.replicasMax - set.replicas.length
const linger = (set: ReplicaSet): Promise<void> => set.work(set.random.pick(DURATIONS_MS))
const someNew = (set: ReplicaSet): string[] => set.newNames(1 + set.random.below(roomIn(set)))

export const STEPS = {
  rollout: { act: set => roll(set) },

  /** The replicas are replaced one after another, and up to three new ones start before the old ones stop. */
  'rollout with a surge': {
    isPossible: set => roomIn(set) > 0,
    async act(set) {
      const surge = Math.min(set.random.pick([1, 1, 2, 3]), roomIn(set))
      if (hasNumber(set)) return replaceAll(set, surge)
      const added = set.newNames(surge)
      set.start(added)
      await roll(set, set.replicas.slice(0, -surge))
      await set.remove(added)
    },
  },

  'scaling up': {
    weight: 2,
    isPossible: set => roomIn(set) > 0,
    async act(set) {
      set.start(someNew(set))
    },
  },

  /** A late network policy keeps the new replicas from the old ones. */
  'scaling up behind a partition': {
    isPossible: set => isListed(set) && roomIn(set) > 0,
    async act(set) {
      const added = someNew(set)
      separate(set, [...added, ...set.replicas.filter(() => set.random.chance(0.2))])
      set.start(added)
      await linger(set)
    },
  },

  /** The operator is slow to remove the replicas that wait. They keep running, so they must not begin a group. */
  'partition beside waiting replicas': {
    isPossible: set => hasNumber(set) && roomIn(set) > 0,
    async act(set) {
      const added = someNew(set)
      set.start(added)
      await set.until('the new replicas neither work nor wait', () => added.every(name => hasArrived(set, name)))
      await set.work(PATIENCE_MS)
      separate(set, set.random.chance(0.5) ? added : undefined)
      await linger(set)
    },
  },

  'scaling down': {
    isPossible: set => set.replicas.length > set.servers,
    act(set) {
      const removable = set.cluster.shuffled(set.random).filter(name => !set.roster?.includes(name))
      return set.remove(removable.slice(0, 1 + set.random.below(set.replicas.length - set.servers)))
    },
  },

  /** The operator leaves a standby without a log running, until it steps out. */
  'lasting standby': {
    isPossible: set => hasNumber(set) && !set.plan.cluster.logs && set.replicas.length === set.servers + 1,
    act: set => set.cluster.sim.run(STANDBY_MS),
  },

  /** Nodes fail, perhaps during a rollout. Their replicas return under their names, at other addresses. */
  'lost nodes': {
    weight: 2,
    async act(set) {
      const { cluster, random, servers } = set
      const voters = cluster.shuffled(random, set.voters)
      // Without logs and names, nothing proves that a silent server has ended. So a majority must remain.
      const awayMax = set.plan.cluster.logs ? servers : isListed(set) ? servers - 1 : (servers - 1) >> 1
      const away = voters.slice(0, 1 + random.below(awayMax))
      const stopped = away.length > 1 && random.chance(0.5) ? away.splice(0, 1) : []
      if (stopped.length > 0) await set.stop(stopped)
      const lost = [...away, ...set.replicas.filter(name => !voters.includes(name) && random.chance(0.3))]
      cluster.crash(lost, { losesPower: true })
      set.vacate(lost)
      for (const name of cluster.shuffled(random, [...lost, ...stopped])) {
        await linger(set)
        set.start([name])
      }
    },
  },

  partition: { weight: 3, act: set => restartApart(set, 'partition') },
  'rejecting firewall': { weight: 3, act: set => restartApart(set, 'reject') },

  'move to other servers': {
    isPossible: set => roomIn(set) >= (isListed(set) ? set.servers : 1),
    async act(set) {
      const old = set.roster
      if (old === undefined) return replaceAll(set, 1)
      const added = set.newNames(old.length)
      set.list([...old, ...added])
      set.start(added)
      await proceed(set)
      set.list(added)
      await roll(set, added)
      await set.remove(old)
    },
  },

  /** A rollout makes two more replicas servers, or makes them clients again. */
  'longer or shorter list': {
    isPossible: set =>
      isListed(set) && (set.servers > set.plan.cluster.servers || set.replicas.length > set.servers + 1),
    act(set) {
      const { servers } = set.plan.cluster
      const ranked = [...new Set([...set.roster!, ...set.replicas])]
      set.list(ranked.slice(0, set.servers > servers ? servers : servers + 2))
      return roll(set, ranked)
    },
  },

  'from a number to a list': {
    isPossible: set => hasNumber(set) && set.plan.cluster.upgrade !== false,
    act(set) {
      set.list(set.replicas.slice(0, set.servers))
      return roll(set)
    },
  },
} satisfies Record<string, ReplicaStep>

/** Restarts these replicas one at a time, the last one first. Some get another address, as pods do. */
export async function roll(set: ReplicaSet, names: readonly string[] = set.replicas): Promise<void> {
  for (const name of names.toReversed()) {
    // The operator may have removed it meanwhile.
    if (!set.replicas.includes(name)) continue
    await set.stop([name])
    if (set.random.chance(0.5)) set.vacate([name])
    await set.work(set.random.pick([1, 700, 2_000]))
    set.start([name])
    await proceed(set)
  }
}

/** With a number: starts replicas with new names, and lets an old one leave for each. */
async function replaceAll(set: ReplicaSet, surge: number): Promise<void> {
  for (let old = set.replicas; old.length > 0; old = old.filter(name => set.replicas.includes(name))) {
    const leavers = old.slice(0, surge)
    const added = set.newNames(leavers.length)
    const hasPlace = set.replicas.length === set.servers
    set.start(added)
    if (hasPlace) await set.until('no standby has joined', () => added.some(name => mayCall(set, name)))
    await set.until('the new replicas neither work nor wait', () => added.every(name => hasArrived(set, name)))
    if (hasPlace && surge === 1) await interrupt(set)
    for (const [i, name] of leavers.entries()) {
      await set.remove([name])
      await set.until(`nobody has replaced ${name}`, () => added.filter(each => mayCall(set, each)).length > i)
      await set.until(`nobody votes in place of ${name}`, () => set.voters.length >= set.servers)
    }
    await set.recover()
  }
}

const mayCall = (set: ReplicaSet, name: string): boolean => set.cluster.application(name)?.mayCall === true
const hasArrived = (set: ReplicaSet, name: string): boolean => mayCall(set, name) || set.isKeptOut(name)

/** Waits until a rollout may take its next step. */
async function proceed(set: ReplicaSet): Promise<void> {
  await interrupt(set)
  await set.recover()
}

/** Now and then, the network fails in the middle of a rollout. */
async function interrupt(set: ReplicaSet): Promise<void> {
  if (!set.random.chance(0.1)) return
  set.cluster.timeline.count('sim', 'interrupted rollouts')
  await set.work(set.random.pick([1, 25, 700]))
  separate(set)
  await linger(set)
  await set.recover()
}

function separate(
  { cluster, random }: ReplicaSet,
  side: readonly string[] = cluster.some(random),
  how: Separation = random.pick(['partition', 'reject'] as const),
): void {
  cluster.congest()
  cluster.sim[how](side)
}

/** Divides the replicas. Those on either side may restart meanwhile. */
async function restartApart(set: ReplicaSet, how: Separation): Promise<void> {
  const { cluster, random } = set
  const side = cluster.some(random)
  const voters = cluster.shuffled(random, set.voters)
  const sides = [true, false].map(isInside => voters.filter(name => side.includes(name) === isInside))
  // The larger side may go on committing. The processes that lack its data must be too few to begin a group.
  const holdersMin = hasNumber(set) && set.replicas.length > set.servers ? 2 : 1
  const holders = sides.flatMap(each => (2 * each.length >= voters.length ? each.slice(0, holdersMin) : []))
  const restarting = random.pick([
    [],
    side,
    set.replicas.filter(name => !side.includes(name)),
    set.replicas.filter(() => random.chance(0.5)),
  ])
  const victims = restarting.filter(name => set.plan.cluster.logs || !holders.includes(name))
  separate(set, side, how)
  await linger(set)
  cluster.crash(victims)
  await set.work(random.pick([1, 700]))
  if (victims.length > 0) set.start(victims)
  await linger(set)
}
