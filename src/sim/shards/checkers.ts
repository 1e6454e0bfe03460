import type { Violation } from '../checkers/index.js'
import { all, LOCK, Ownership, type ShardsHistory, type ShardsRecord } from './history.js'

/** A violation, or the name of a case that the guarantee excludes. */
type Finding = Omit<Violation, 'checker'> | (typeof EXCEPTIONS)[number]
const EXCEPTIONS = ['lease in another lineage', 'lease of a paused process', 'step with a further departure'] as const

/** How long a process may need after a pause to notice that it has lost its lease. */
const NOTICE_MS = 1_000
/** A shorter pause cannot cost a lease, because the others do not suspect the process. */
const SUSPECT_MS = 400

const at = ({ atMs }: ShardsRecord): string => `at ${Math.round(atMs)} ms`

const areExclusive = (history: ShardsHistory, a: ShardsRecord<'grant'>, b: ShardsRecord<'grant'>): boolean =>
  history.isExclusive || a.lineage === b.lineage

const wasPaused = (history: ShardsHistory, process: string, nowMs: number): boolean =>
  all(history, 'pause').some(
    ({ process: paused, atMs, ms }) =>
      paused === process && ms >= SUSPECT_MS && atMs + SUSPECT_MS <= nowMs && nowMs <= atMs + ms + NOTICE_MS,
  )

/** A shard, or the lock, has one lease at a time. A paused process cannot know that its lease has ended. */
function* oneOwner(history: ShardsHistory): Generator<Finding> {
  for (const [entry, { held }] of Ownership.along(history)) {
    if (entry.type !== 'grant') continue
    for (const other of held.values()) {
      if (other.name !== entry.name) continue
      const stale = other.token < entry.token ? other : entry
      if (!areExclusive(history, other, entry)) yield 'lease in another lineage'
      else if (wasPaused(history, stale.process, entry.atMs)) yield 'lease of a paused process'
      else yield { process: entry.process, what: `got ${entry.name} ${at(entry)}, while ${other.process} owned it` }
    }
  }
}

/**
 * Each lease has a higher token than the earlier ones of its shard. A paused process may learn late of a lease that has
 * already ended.
 */
function* risingTokens(history: ShardsHistory): Generator<Finding> {
  const grants = all(history, 'grant')
  for (const [i, grant] of grants.entries()) {
    const { process, name, token } = grant
    const notLower = grants.slice(0, i).filter(earlier => earlier.name === name && earlier.token >= token)
    if (notLower.length === 0) continue
    const rival = notLower.find(earlier => areExclusive(history, earlier, grant))
    if (rival === undefined) yield 'lease in another lineage'
    else if (rival.token > token && wasPaused(history, process, grant.atMs)) yield 'lease of a paused process'
    else
      yield {
        process,
        what: `got ${name} with the token ${token} ${at(grant)}, after ${rival.process} had ${rival.token}`,
      }
  }
}

/** The work of the old owner has stopped before the new one starts, unless the group has excluded the old one. */
function* handover(history: ShardsHistory): Generator<Finding> {
  const departures = all(history, 'view').flatMap(view => view.departures)
  const hasLeft = ({ self }: ShardsRecord<'grant'>) =>
    departures.some(({ incarnation, reason }) => incarnation === self && reason === 'graceful')
  for (const [entry, { running }] of Ownership.along(history)) {
    if (entry.type !== 'grant' || entry.name === LOCK) continue
    for (const old of running.values()) {
      if (old.name !== entry.name || old.token > entry.token || !(entry.members.includes(old.self) || hasLeft(old)))
        continue
      if (!areExclusive(history, old, entry)) yield 'lease in another lineage'
      else
        yield { process: entry.process, what: `started ${entry.name} ${at(entry)}, before ${old.process} had stopped` }
    }
  }
}

/** In a calm group, a worker owns every shard, and no other work runs. */
function* everyShardOwned(history: ShardsHistory): Generator<Finding> {
  for (const [entry, ownership] of Ownership.along(history)) {
    if (entry.type !== 'calm') continue
    const unowned = ownership.unowned(history.shards)
    if (unowned.length > 0)
      yield { process: entry.process, what: `has no owner for ${unowned.join(', ')} ${at(entry)}` }
    for (const { name, process } of ownership.held.values())
      if (name !== LOCK && !ownership.workers.has(process)) yield { process, what: `still owns ${name} ${at(entry)}` }
  }
}

/** In a calm group, the workers' counts differ by at most one. */
function* balance(history: ShardsHistory): Generator<Finding> {
  for (const [entry, ownership] of Ownership.along(history)) {
    if (entry.type !== 'calm' || ownership.isBalanced) continue
    const counts = [...ownership.counts].map(([process, count]) => `${process} ${count}`)
    yield { process: entry.process, what: `has the counts ${counts.join(', ')} ${at(entry)}` }
  }
}

interface Period {
  readonly step: ShardsRecord<'step'>
  /** The owner of each shard at the beginning of the period. */
  readonly owners: ReadonlyMap<string, string>
  readonly workers: ReadonlySet<string>
  readonly entries: ShardsRecord[]
}

/** The periods from a step to the next calm. */
function* periodsOf(history: ShardsHistory): Generator<Period> {
  let period: Period | undefined
  for (const [entry, ownership] of Ownership.along(history)) {
    if (entry.type === 'step')
      period = { step: entry, owners: ownership.owners, workers: new Set(ownership.workers), entries: [] }
    else if (entry.type !== 'calm') period?.entries.push(entry)
    else if (period !== undefined) {
      yield period
      period = undefined
    }
  }
}

/**
 * A new worker gets the smallest share that is balanced, the shards of a former one are spread, and no other shard
 * moves.
 */
function* minimalMovement(history: ShardsHistory): Generator<Finding> {
  for (const { step, owners, workers, entries } of periodsOf(history)) {
    if (entries.some(({ type, process }) => type === 'separated' && process !== step.process)) {
      yield 'step with a further departure'
      continue
    }
    const isNew = entries.some(entry => entry.type === 'work' && entry.isOn)
    const required = isNew
      ? Math.floor(history.shards.length / (workers.size + 1))
      : [...owners.values()].filter(owner => owner === step.process && step.step !== 'contest').length
    const current = new Map(owners)
    let moves = 0
    for (const { name, process } of all({ entries }, 'grant')) {
      if (name !== LOCK && current.get(name) !== process) moves++
      current.set(name, process)
    }
    if (moves > required)
      yield {
        process: step.process,
        what: `moved ${moves} shards by its ${step.step} ${at(step)}, where ${required} suffice`,
      }
  }
}

/**
 * A call gets null only if another call has had or awaited the lock since the last calm. In a calm group it waits for
 * no holder.
 */
function* ifAvailable(history: ShardsHistory): Generator<Finding> {
  const outcomes = new Map(all(history, 'return').map(entry => [entry.call, entry]))
  const [calls, calms] = [all(history, 'call'), all(history, 'calm')]
  for (const call of calls) {
    const end = outcomes.get(call.call)
    if (end?.outcome !== 'taken') continue
    const sinceMs = calms.findLast(({ atMs }) => atMs <= call.atMs)?.atMs ?? 0
    const isRival = (other: ShardsRecord<'call'>) =>
      other.atMs >= sinceMs && other.atMs <= end.atMs && outcomes.get(other.call)?.outcome !== 'taken'
    if (!call.ifAvailable || !calls.some(isRival))
      yield { process: call.process, what: `got null for a free lock ${at(end)}` }
  }
  for (const period of periodsOf(history)) {
    const [holder] = all(period, 'grant').filter(({ name }) => name === LOCK)
    const release = all(period, 'revoke').find(({ term }) => term === holder?.term)
    if (period.step.step !== 'contest' || release === undefined) continue
    for (const { call, ifAvailable, process, atMs } of all(period, 'call')) {
      const end = outcomes.get(call)
      const isHolder = process === holder.process && end?.outcome === 'held' && atMs <= holder.atMs
      if (ifAvailable && !isHolder && atMs < release.atMs && (end?.atMs ?? Infinity) >= release.atMs)
        yield { process, what: `waited for ${holder.process} with ifAvailable until ${Math.round(release.atMs)} ms` }
    }
  }
}

/** The process of each incarnation. A process that has not joined has none. */
const processesOf = (history: ShardsHistory): Map<string, string> =>
  new Map(all(history, 'view').map(({ self, process }) => [self, process]))

const isMixed = (history: ShardsHistory): boolean => all(history, 'start').some(({ lacksPresence }) => lacksPresence)

/** Members that change views together give the same reasons. Only a leaver is graceful, and in a calm group it is. */
function* departures(history: ShardsHistory): Generator<Finding> {
  const processes = processesOf(history)
  const first = new Map<string, { reason: string; process: string }>()
  const mayBeUnknown = isMixed(history)
  for (const view of all(history, 'view')) {
    const { process, lineage, id, hasStayed } = view
    for (const { name, incarnation, reason } of view.departures) {
      const subject = `${name} as ${reason} in view ${id}`
      const leaver = processes.get(incarnation)
      const hasAsked = all(history, 'leave').some(leave => leave.process === leaver && leave.atMs <= view.atMs)
      // A process whose `join` fails leaves without a call.
      if (reason === 'graceful' && leaver !== undefined && !hasAsked)
        yield { process, what: `saw ${subject}, which has not called leave` }
      if (!hasStayed) continue
      if (reason === 'unknown' && !mayBeUnknown)
        yield { process, what: `saw ${subject}, although it knows the decision` }
      const key = `${lineage} ${id} ${incarnation}`
      const other = first.get(key) ?? { reason, process }
      first.set(key, other)
      if (other.reason !== reason) yield { process, what: `saw ${subject}, and ${other.process} as ${other.reason}` }
    }
  }
  for (const period of periodsOf(history))
    for (const { process, departures } of period.step.step === 'leave' ? all(period, 'view') : [])
      if (
        departures.some(
          ({ incarnation, reason }) => processes.get(incarnation) === period.step.process && reason === 'excluded',
        )
      )
        yield { process, what: `saw the leaver ${period.step.process} as excluded` }
}

/**
 * Every view shows the metadata that each member has passed. Beside a release that lacks it, it may show none at all,
 * but then everywhere.
 */
function* metadata(history: ShardsHistory): Generator<Finding> {
  const processes = processesOf(history)
  const passed = new Map(all(history, 'start').map(({ process, meta }) => [process, JSON.stringify(meta)]))
  const first = new Map<string, string>()
  const mayLack = isMixed(history)
  for (const { process, lineage, id, members, departures } of all(history, 'view')) {
    const text = JSON.stringify(members.map(({ meta }) => meta))
    const key = `${lineage} ${id} ${members.map(({ incarnation }) => incarnation)}`
    if ((first.get(key) ?? text) !== text)
      yield { process, what: `has other metadata in view ${id} than another member` }
    first.set(key, text)
    for (const list of [members, departures]) {
      if (mayLack && list.every(({ meta }) => meta === undefined)) continue
      for (const { name, incarnation, meta } of list) {
        const owner = processes.get(incarnation)
        if (owner !== undefined && passed.get(owner) !== JSON.stringify(meta))
          yield {
            process,
            what: `has the metadata ${JSON.stringify(meta)} of ${name} in view ${id}, not ${passed.get(owner)}`,
          }
      }
    }
  }
}

/** No call fails without a documented reason, no member emits `error`, and the group heals by itself. */
function* noErrors(history: ShardsHistory): Generator<Finding> {
  for (const { process, message } of all(history, 'error')) yield { process, what: message }
}

export const SHARD_CHECKERS: Readonly<Record<string, (history: ShardsHistory) => Iterable<Finding>>> = {
  'one-owner': oneOwner,
  'rising-tokens': risingTokens,
  handover,
  'every-shard-owned': everyShardOwned,
  balance,
  'minimal-movement': minimalMovement,
  'if-available': ifAvailable,
  departures,
  metadata,
  'no-errors': noErrors,
}

/** Returns the violations in a history, and how often each exception applied. */
export function checkShards(history: ShardsHistory): { violations: Violation[]; exceptions: Record<string, number> } {
  const violations: Violation[] = []
  const exceptions = Object.fromEntries(EXCEPTIONS.map(name => [`excused: ${name}`, 0]))
  for (const [checker, check] of Object.entries(SHARD_CHECKERS)) {
    for (const finding of check(history)) {
      if (typeof finding === 'string') exceptions[`excused: ${finding}`]++
      else violations.push({ checker, ...finding })
    }
  }
  return { violations, exceptions }
}
