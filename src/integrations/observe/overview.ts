import type { Health, MemberReport, ReportedCounter } from 'tutti'
import { commonHealth } from '../../base/health.js'
import { hasQuorum } from '../../base/reports.js'
import { type Alert, alertsOf } from './alerts.js'
import { type PastView, ViewHistory } from './view-history.js'

/** A group as its members report it. */
export interface Overview {
  readonly group: string
  /** The views in use, the largest first. There is more than one if the group is partitioned. */
  readonly views: readonly ViewOverview[]
  /** Members that are in none of these views, because they are joining or have been excluded. */
  readonly outside: readonly MemberOverview[]
  /** The members that others are waiting for, and why. */
  readonly waits: readonly Wait[]
  /** Who is silent or absent, and whether the group lacks a view or a quorum. */
  readonly alerts: readonly Alert[]
  /**
   * Up to 100 views, the newest first: all since the surveys began, and the last few before that. Empty for a Byzantine
   * group.
   */
  readonly history: readonly PastView[]
  /** The health of a Byzantine group, as most of its members see it. */
  readonly health?: Health
}

export interface ViewOverview {
  readonly lineage: string
  readonly id: number
  /** The members in order of rank. Rank 0 is the sequencer of the total order. */
  readonly members: readonly MemberOverview[]
}

export interface MemberOverview {
  readonly name: string
  /** The member's rank in its view, or null if it is in none. */
  readonly rank: number | null
  readonly isLeader: boolean
  /** Names of the members that wait for this one. */
  readonly waitedForBy: readonly string[]
  /** Present with `confirm: 'majority'`: how far the member is behind, as in `Stats.lagMs`. */
  readonly lagMs?: number
  /** The member's latest report, or undefined if it has not answered for a few seconds. */
  readonly report: MemberReport | undefined
  /** The rates per second between its last two reports, or undefined if it has reported only once. */
  readonly rates: Readonly<Record<ReportedCounter, number>> | undefined
}

export interface Wait {
  /** Names of the members that hold the others up. `waiting` names those that wait for them. */
  readonly members: readonly string[]
  readonly waiting: readonly string[]
  /** One of the reasons that docs/reference/events.md lists. */
  readonly reason: string
  /** The reason in words, as the rest of a sentence that begins with the names in `members`. */
  readonly problem: string
  readonly remedy: string
}

/** Number of surveys without an answer after which a member counts as silent. */
const SILENT_SURVEYS = 3

interface Answer {
  readonly report: MemberReport
  readonly rates: MemberOverview['rates']
  /** The number of the survey that this report answers. */
  readonly survey: number
  /** Whether it arrived after the end of that survey. It then counts for the next one. */
  readonly isLate: boolean
}

/** Collects the reports of members, and combines them into an overview of their group. */
export class ReportCollector {
  readonly #group: string
  /** By incarnation. */
  readonly #answers = new Map<string, Answer>()
  readonly #history: ViewHistory
  #survey = 0
  #hasEnded = false
  /** Names of the members in the last overview that had any. */
  #lastSeen: readonly string[] = []

  constructor(group: string, history = new ViewHistory()) {
    this.#history = history
    this.#group = group
  }

  /** Starts a survey, and forgets the members that have been silent for too long. */
  begin(): void {
    this.#survey++
    this.#hasEnded = false
    for (const [incarnation, { survey }] of this.#answers) {
      if (this.#survey - survey > SILENT_SURVEYS) this.#answers.delete(incarnation)
    }
  }

  /** @param nowMs  the time of day */
  add(report: MemberReport, nowMs = Date.now()): void {
    this.#history.add(report, nowMs)
    const before = this.#answers.get(report.incarnation)
    const rates = before && report.atMs > before.report.atMs ? ratesOf(before.report, report) : before?.rates
    this.#answers.set(report.incarnation, { report, rates, survey: this.#survey, isLate: this.#hasEnded })
  }

  /** Ends a survey, and returns its overview. */
  end(): Overview {
    this.#hasEnded = true
    const { overview } = this
    const members = [...overview.views.flatMap(({ members }) => members), ...overview.outside]
    if (members.length > 0) this.#lastSeen = members.map(({ name }) => name)
    return overview
  }

  get overview(): Overview {
    const answers = [...this.#answers.values()]
    // Include the previous survey, because an answer may be lost or late.
    const recent = answers.filter(({ survey }) => this.#survey - survey <= 1).map(({ report }) => report)
    const waits = waitsOf(recent, this.#group)
    const places = recent.flatMap(({ name, place, laggards }) => (place === null ? [] : [{ ...place, name, laggards }]))
    const newest = new Map<string, number>()
    for (const { lineage, view } of places) newest.set(lineage, Math.max(view, newest.get(lineage) ?? 0))
    const rowOf = (name: string, rank: number | null, leader: number | null, answer: Answer | undefined) => ({
      name,
      rank,
      isLeader: rank !== null && rank === leader,
      waitedForBy: waits.filter(({ members }) => members.includes(name)).flatMap(({ waiting }) => waiting),
      report: answer?.report,
      rates: answer?.rates,
    })
    const views = [...newest].map(([lineage, id]) => {
      const here = places.filter(place => place.lineage === lineage && place.view === id)
      const leader = here.find(({ leader }) => leader !== null)?.leader ?? null
      // The sequencer measures the lags, so its figures are the latest.
      const { laggards } = here.reduce((a, b) => (b.rank < a.rank ? b : a))
      const members = namesOf(here).map((name, rank) => ({
        ...rowOf(name, rank, leader, latest(answers, name, lineage)),
        ...(laggards && { lagMs: laggards.find(each => each.rank === rank)?.ms ?? 0 }),
      }))
      return { lineage, id, members }
    })
    const known = new Set(views.flatMap(({ members }) => members.map(({ report }) => report?.incarnation)))
    const outside = answers
      .filter(({ survey, report }) => survey === this.#survey && !known.has(report.incarnation))
      .map(answer => rowOf(answer.report.name, null, null, answer))
    views.sort((a, b) => b.members.length - a.members.length)
    const health = commonHealth(recent.flatMap(({ health }) => health ?? []))
    const fresh = answers.flatMap(({ report, survey, isLate }) =>
      survey + Number(isLate) >= this.#survey ? report : [],
    )
    const inViews = views.flatMap(({ members }) => members.map(({ name }) => name))
    const alerts = alertsOf(fresh, fresh.length > 0 ? inViews : this.#lastSeen, waits)
    return {
      group: this.#group,
      views,
      outside,
      waits,
      alerts,
      history: this.#history.views,
      ...(health && { health }),
    }
  }
}

const latest = (answers: readonly Answer[], name: string, lineage: string): Answer | undefined =>
  answers.findLast(({ report }) => report.name === name && report.place?.lineage === lineage)

function ratesOf(before: MemberReport, now: MemberReport): Record<ReportedCounter, number> {
  const seconds = (now.atMs - before.atMs) / 1_000
  const counters = Object.entries(now.counters) as [ReportedCounter, number][]
  const rates = counters.map(([name, count]) => [name, Math.max(0, count - before.counters[name]) / seconds])
  return Object.fromEntries(rates)
}

interface Place extends NonNullable<MemberReport['place']> {
  readonly name: string
}

/** The names in a view, by rank. Each member reports its own name and some of the next ones. */
function namesOf(places: readonly Place[]): string[] {
  const names = Array.from({ length: places[0].size }, (_, rank) => `rank ${rank}`)
  for (const { name, rank, next } of places) {
    for (const [i, each] of [name, ...next].entries()) names[(rank + i) % names.length] = each
  }
  return names
}

/** For each reason: how a sentence about one member continues, the same for several members, and a remedy. */
const REASONS: Readonly<Record<string, readonly [one: string, several: string, remedy: string]>> = {
  window: [
    'has not read the messages of the group',
    'have not read the messages of the group',
    'Look there for a listener that is slow or waits for something.',
  ],
  network: [
    'receives packets too slowly or not at all',
    'receive packets too slowly or not at all',
    'Check the network and the process there.',
  ],
  'view-change': [
    'has not agreed to the next view',
    'have not agreed to the next view',
    'If this lasts, check the network there.',
  ],
  'no-quorum': [
    'is missing, and the others do not form a quorum',
    'are missing, and the others do not form a quorum',
    'The group continues when they are back.',
  ],
  log: [
    'has a disk that is full or does not answer',
    'have disks that are full or do not answer',
    'Free space there, or repair the disk. Nothing needs a restart.',
  ],
  name: [
    'does not answer, and a joiner has the same name',
    'do not answer, and joiners have the same names',
    'Wait until the group excludes it, or pass another name.',
  ],
}

const BYZANTINE_REASONS: typeof REASONS = {
  window: REASONS.window,
  'no-quorum': [
    'cannot vote, and the others are too few',
    'cannot vote, and the others are too few',
    'The group continues when they are back with their logs.',
  ],
  'view-change': [
    'has not led the group to a decision',
    'have not led the group to a decision',
    'The members replace their primary. If this lasts, check the network.',
  ],
  name: ['runs twice', 'run twice', 'Stop the old process.'],
}

/** The command comes last and has no full stop, so that it can be copied. */
function reformAdvice(group: string): string {
  const word = /^[\w.:@/-]+$/.test(group) ? group : `'${group.replaceAll("'", "'\\''")}'`
  return `If they are gone for good, run: tutti reform ${word}`
}

function waitsOf(reports: readonly MemberReport[], group: string): Wait[] {
  const waits = new Map<string, Wait & { waiting: string[] }>()
  const views = reports.flatMap(report => (hasQuorum(report) && report.place) || [])
  for (const { name, place, waiting, health } of reports) {
    // A member that the group has left behind blames the others, and advises a `reform` that nobody needs.
    if (!health && views.some(({ lineage, view }) => lineage === place?.lineage && view > place.view)) continue
    const reason = (health ? BYZANTINE_REASONS : REASONS)[waiting?.reason ?? '']
    if (waiting === null || reason === undefined || waiting.members.length === 0) continue
    const members = [...waiting.members].sort()
    const key = JSON.stringify([waiting.reason, members])
    const wait = waits.get(key)
    const [one, several, advice] = reason
    const remedy = waiting.reason === 'no-quorum' && !health ? `${advice} ${reformAdvice(group)}` : advice
    const problem = members.length > 1 ? several : one
    if (wait === undefined) waits.set(key, { members, waiting: [name], reason: waiting.reason, problem, remedy })
    else wait.waiting.push(name)
  }
  for (const { waiting } of waits.values()) waiting.sort()
  return [...waits.values()]
}
