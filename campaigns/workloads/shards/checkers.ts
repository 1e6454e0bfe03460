import { at, type Finding, type Judgement, judge, type WorkloadCheckers } from '../../cluster/checker.js'
import { type Leases, oneHolderOf, risingTokensOf } from '../../cluster/leases.js'
import { LOCK, Ownership, ShardsHistory, type ShardsRecord } from './history.js'

const EXCEPTIONS = ['lease in another lineage', 'lease of a paused process', 'step with a further departure'] as const
type Exception = (typeof EXCEPTIONS)[number]

const areExclusive = (history: ShardsHistory, a: ShardsRecord<'grant'>, b: ShardsRecord<'grant'>): boolean =>
  history.scope.isExclusive || a.lineage === b.lineage

const leasesOf = (history: ShardsHistory): Leases<ShardsRecord, ShardsRecord<'grant'>> => ({
  entries: history.entries,
  pauses: history.all('pause'),
  ends: (entry, { term }) => entry.type === 'revoke' && entry.term === term,
  areExclusive: (earlier, later) => areExclusive(history, earlier, later),
})

/** The work of the old owner has stopped before the new one starts, unless the group has excluded the old one. */
function* handover(history: ShardsHistory): Generator<Finding<Exception>> {
  const departures = history.all('view').flatMap(view => view.departures)
  // A merge can bring an incarnation back, so a later `leave` does not explain its absence.
  const hasLeft = ({ self, process }: ShardsRecord<'grant'>, byMs: number): boolean =>
    history.all('leave', process).some(({ atMs }) => atMs <= byMs) &&
    departures.some(({ incarnation, reason }) => incarnation === self && reason === 'graceful')
  for (const [entry, { running }] of Ownership.along(history)) {
    if (entry.type !== 'grant' || entry.name === LOCK) continue
    for (const old of running.values()) {
      if (old.name !== entry.name || old.token > entry.token) continue
      if (!entry.members.includes(old.self) && !hasLeft(old, entry.atMs)) continue
      if (!areExclusive(history, old, entry)) yield 'lease in another lineage'
      else
        yield {
          process: entry.process,
          atMs: entry.atMs,
          what: `started ${entry.name} ${at(entry)}, before ${old.process} had stopped`,
        }
    }
  }
}

/** In a calm group, a worker owns every shard, and no other work runs. */
function* everyShardOwned(history: ShardsHistory): Generator<Finding<Exception>> {
  for (const [entry, ownership] of Ownership.along(history)) {
    if (entry.type !== 'calm') continue
    const unowned = ownership.unowned(history.scope.shards)
    if (unowned.length > 0)
      yield { process: entry.process, atMs: entry.atMs, what: `has no owner for ${unowned.join(', ')} ${at(entry)}` }
    for (const { name, process } of ownership.held.values())
      if (name !== LOCK && !ownership.workers.has(process))
        yield { process, atMs: entry.atMs, what: `still owns ${name} ${at(entry)}` }
  }
}

/** In a calm group, the workers' counts differ by at most one. */
function* balance(history: ShardsHistory): Generator<Finding<Exception>> {
  for (const [entry, ownership] of Ownership.along(history)) {
    if (entry.type !== 'calm' || ownership.isBalanced) continue
    const counts = [...ownership.counts].map(([process, count]) => `${process} ${count}`)
    yield { process: entry.process, atMs: entry.atMs, what: `has the counts ${counts.join(', ')} ${at(entry)}` }
  }
}

interface Period {
  readonly step: ShardsRecord<'step'>
  /** The owner of each shard at the beginning of the period. */
  readonly owners: ReadonlyMap<string, string>
  readonly workers: ReadonlySet<string>
  readonly history: ShardsHistory
}

/** The periods from a step to the next calm. */
function* periodsOf(history: ShardsHistory): Generator<Period> {
  let period: (Omit<Period, 'history'> & { entries: ShardsRecord[] }) | undefined
  for (const [entry, ownership] of Ownership.along(history)) {
    if (entry.type === 'step')
      period = { step: entry, owners: ownership.owners, workers: new Set(ownership.workers), entries: [] }
    else if (entry.type !== 'calm') period?.entries.push(entry)
    else if (period !== undefined) {
      yield { ...period, history: new ShardsHistory(history.scope, period.entries) }
      period = undefined
    }
  }
}

/**
 * A new worker gets the smallest share that is balanced, the shards of a former one are spread, and no other shard
 * moves.
 */
function* minimalMovement(history: ShardsHistory): Generator<Finding<Exception>> {
  for (const { step, owners, workers, history: during } of periodsOf(history)) {
    if (during.entries.some(({ type, process }) => type === 'separated' && process !== step.process)) {
      yield 'step with a further departure'
      continue
    }
    const isNew = during.entries.some(entry => entry.type === 'work' && entry.isOn)
    const required = isNew
      ? Math.floor(history.scope.shards.length / (workers.size + 1))
      : [...owners.values()].filter(owner => owner === step.process && step.step !== 'contest').length
    const current = new Map(owners)
    let moves = 0
    for (const { name, process } of during.all('grant')) {
      if (name !== LOCK && current.get(name) !== process) moves++
      current.set(name, process)
    }
    if (moves > required)
      yield {
        process: step.process,
        atMs: step.atMs,
        what: `moved ${moves} shards by its ${step.step} ${at(step)}, where ${required} suffice`,
      }
  }
}

/**
 * A call gets null only if another call has had or awaited the lock since the last calm. In a calm group it waits for
 * no holder.
 */
function* ifAvailable(history: ShardsHistory): Generator<Finding<Exception>> {
  const outcomes = new Map(history.all('return').map(entry => [entry.call, entry]))
  const [calls, calms] = [history.all('call'), history.all('calm')]
  // A separated member loses its place in the queue, and may be turned away when it claims the lock again.
  const mayHaveBeenFirst = ({ call, process, atMs }: ShardsRecord<'call'>): boolean => {
    const end = outcomes.get(call)
    if (end?.outcome !== 'taken') return true
    return history.all('separated', process).some(each => each.atMs >= atMs && each.atMs <= end.atMs)
  }
  for (const call of calls) {
    const end = outcomes.get(call.call)
    if (end?.outcome !== 'taken') continue
    const sinceMs = calms.findLast(({ atMs }) => atMs <= call.atMs)?.atMs ?? 0
    const isRival = (other: ShardsRecord<'call'>) =>
      other !== call && other.atMs >= sinceMs && other.atMs <= end.atMs && mayHaveBeenFirst(other)
    if (!call.ifAvailable || !calls.some(isRival))
      yield { process: call.process, atMs: end.atMs, what: `got null for a free lock ${at(end)}` }
  }
  for (const period of periodsOf(history)) {
    const [holder] = period.history.all('grant').filter(({ name }) => name === LOCK)
    const release = period.history.all('revoke').find(({ term }) => term === holder?.term)
    if (period.step.step !== 'contest' || release === undefined) continue
    for (const { call, ifAvailable, process, atMs } of period.history.all('call')) {
      const end = outcomes.get(call)
      const isHolder = process === holder.process && end?.outcome === 'held' && atMs <= holder.atMs
      if (ifAvailable && !isHolder && atMs < release.atMs && (end?.atMs ?? Infinity) >= release.atMs)
        yield {
          process,
          atMs: release.atMs,
          what: `waited for ${holder.process} with ifAvailable until ${Math.round(release.atMs)} ms`,
        }
    }
  }
}

/** The process of each incarnation. A process that has not joined has none. */
const processesOf = (history: ShardsHistory): Map<string, string> =>
  new Map(history.all('view').map(({ self, process }) => [self, process]))

/** Members that change views together give the same reasons. Only a leaver is graceful, and in a calm group it is. */
function* departures(history: ShardsHistory): Generator<Finding<Exception>> {
  const processes = processesOf(history)
  const first = new Map<string, { reason: string; process: string }>()
  for (const view of history.all('view')) {
    const { process, lineage, id, hasStayed } = view
    for (const { name, incarnation, reason } of view.departures) {
      const subject = `${name} as ${reason} in view ${id}`
      const leaver = processes.get(incarnation)
      const hasAsked = history.all('leave').some(leave => leave.process === leaver && leave.atMs <= view.atMs)
      // A process whose `join` fails leaves without a call.
      if (reason === 'graceful' && leaver !== undefined && !hasAsked)
        yield { process, what: `saw ${subject}, which has not called leave` }
      if (!hasStayed) continue
      if (reason === 'unknown') yield { process, what: `saw ${subject}, although it knows the decision` }
      const key = `${lineage} ${id} ${incarnation}`
      const other = first.getOrInsertComputed(key, () => ({ reason, process }))
      if (other.reason !== reason) yield { process, what: `saw ${subject}, and ${other.process} as ${other.reason}` }
    }
  }
  for (const period of periodsOf(history))
    for (const { process, departures } of period.step.step === 'leave' ? period.history.all('view') : [])
      if (
        departures.some(
          ({ incarnation, reason }) => processes.get(incarnation) === period.step.process && reason === 'excluded',
        )
      )
        yield { process, what: `saw the leaver ${period.step.process} as excluded` }
}

/** Every view shows the metadata that each member has passed. */
function* metadata(history: ShardsHistory): Generator<Finding<Exception>> {
  const processes = processesOf(history)
  const passed = new Map(history.all('start').map(({ process, meta }) => [process, JSON.stringify(meta)]))
  const first = new Map<string, string>()
  for (const { process, lineage, id, members, departures } of history.all('view')) {
    const text = JSON.stringify(members.map(({ meta }) => meta))
    const key = `${lineage} ${id} ${members.map(({ incarnation }) => incarnation)}`
    if ((first.get(key) ?? text) !== text)
      yield { process, what: `has other metadata in view ${id} than another member` }
    first.set(key, text)
    for (const { name, incarnation, meta } of [...members, ...departures]) {
      const owner = processes.get(incarnation)
      if (owner !== undefined && passed.get(owner) !== JSON.stringify(meta))
        yield {
          process,
          what: `has the metadata ${JSON.stringify(meta)} of ${name} in view ${id}, not ${passed.get(owner)}`,
        }
    }
  }
}

/** No call fails without a documented reason, no member emits `error`, and the group heals by itself. */
function* noErrors(history: ShardsHistory): Generator<Finding<Exception>> {
  for (const { process, message } of history.all('error')) yield { process, what: message }
}

export const SHARD_CHECKERS: WorkloadCheckers<ShardsHistory, Exception> = {
  'one-owner': history => oneHolderOf(leasesOf(history)),
  'rising-tokens': history => risingTokensOf(leasesOf(history)),
  handover,
  'every-shard-owned': everyShardOwned,
  balance,
  'minimal-movement': minimalMovement,
  'if-available': ifAvailable,
  departures,
  metadata,
  'no-errors': noErrors,
}

export const checkShards = (history: ShardsHistory): Judgement => judge(SHARD_CHECKERS, history, EXCEPTIONS)
