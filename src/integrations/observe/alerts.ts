import type { MemberReport } from 'tutti'
import { clause } from '../../base/prose.js'
import { hasQuorum, seatsIn } from '../../base/reports.js'
import { adviceOn } from '../../base/slow-sequencer.js'

/** Something that a group lacks, whether or not anybody waits for it. */
export interface Alert {
  readonly reason:
    | 'no-answer'
    | 'no-view'
    | 'no-quorum'
    | 'absent-seat'
    | 'missing-servers'
    | 'excluded'
    | 'memory-high'
    | 'memory-full'
    | 'reader-behind'
    | 'slow-sequencer'
  /** Names of the members that it is about. Without a view or a quorum, these are the missing ones. */
  readonly members: readonly string[]
  /** The reason as a sentence. */
  readonly text: string
  readonly remedy: string
}

/** What the alerts need to know of a `Wait`. */
interface KnownWait {
  readonly reason: string
  readonly remedy: string
}

/** How long an excluded member is missed. Without a seat, nothing tells whether it should return. */
const MISSED_MS = 60_000
const NAMES_MAX = 8
const READERS_MAX = 5
const CHECK = 'Check the process, the host and its link.'

/**
 * @param reports  the answers to the last survey
 * @param expected  names of the members that should have answered it
 * @param waits  those of the same overview
 */
export function alertsOf(
  reports: readonly MemberReport[],
  expected: readonly string[],
  waits: readonly KnownWait[],
): Alert[] {
  const answering = new Set(reports.map(({ name }) => name))
  const silent = expected.filter(name => !answering.has(name))
  if (reports.length === 0) {
    const remedy = 'Check the link of this host and the switch, and then the members.'
    return about('no-answer', silent, names => `No member answers any more. Last seen: ${names}.`, remedy)
  }
  // The health of a Byzantine group already tells who is down.
  if (reports.some(({ health }) => health)) return readersBehind(reports)
  const seats = seatsIn(reports)
  const absent = seats.filter(({ state, isFormer }) => state === 'absent' && !isFormer).map(({ name }) => name)
  const others = [...lackOfMemory(reports), ...slowSequencer(reports), ...readersBehind(reports)]
  if (!reports.some(hasQuorum)) return [standstill(reports, [...silent, ...absent], waits), ...others]
  const excluded = recentlyExcluded(reports, new Set([...answering, ...expected, ...absent]))
  const seatsText = (names: string) =>
    `${absent.length} of ${seats.length} seats ${absent.length > 1 ? 'are' : 'is'} absent: ${names}.`
  return [
    ...about('no-answer', silent, names => `No answer from ${names}.`, CHECK),
    ...about('absent-seat', absent, seatsText, `${CHECK} Restart no other server.`),
    ...missingServers(reports, absent.length),
    ...about('excluded', excluded, names => `Excluded in the last minute, and not back: ${names}.`, CHECK),
    ...others,
  ]
}

/** An alert about these members, if there are any. */
function about(reason: Alert['reason'], names: string[], textOf: (names: string) => string, remedy: string): Alert[] {
  if (names.length === 0) return []
  const members = [...new Set(names)].sort()
  const rest = members.length > NAMES_MAX ? ` and ${members.length - NAMES_MAX} more` : ''
  return [{ reason, members, text: textOf(members.slice(0, NAMES_MAX).join(', ') + rest), remedy }]
}

function lackOfMemory(reports: readonly MemberReport[]): Alert[] {
  const at = (level: string): string[] => reports.flatMap(({ name, memory }) => (memory?.level === level ? name : []))
  const remedy = 'Delete data, or provide more memory (--max-old-space-size).'
  const fullText = (names: string) => `The memory of ${names} is nearly full. Maps and retained values cannot grow.`
  return [
    ...about('memory-full', at('full'), fullText, remedy),
    ...about('memory-high', at('high'), names => `The memory of ${names} is filling up.`, remedy),
  ]
}

function slowSequencer(reports: readonly MemberReport[]): Alert[] {
  const sequencer = reports.find(report => report.slowSequencer)?.slowSequencer
  if (sequencer === undefined) return []
  const { problem, remedy } = adviceOn(sequencer)
  return about('slow-sequencer', [sequencer.name], name => `The sequencer ${name} ${problem}.`, `${remedy}.`)
}

/** One alert for each of the readers that have been behind the longest. */
function readersBehind(reports: readonly MemberReport[]): Alert[] {
  const readers = reports.flatMap(({ name, unread = [] }) => unread.map(reader => ({ name, ...reader })))
  const longest = readers.sort((a, b) => b.behindMs - a.behindMs).slice(0, READERS_MAX)
  return longest.map(({ name, subject, messages, behindMs }) => {
    const count = `${messages.toLocaleString('en-US')} message${messages === 1 ? '' : 's'}`
    const text = `${name} has ${count} of ${subject} unread, and has been behind for ${Math.round(behindMs / 1_000)} s.`
    const remedy = 'Look there for a loop or a callback that is slow or waits for something.'
    return { reason: 'reader-behind', members: [name], text, remedy }
  })
}

/** The only alert about missing members while the group stands still, because all others would name them again. */
function standstill(reports: readonly MemberReport[], missing: string[], waits: readonly KnownWait[]): Alert {
  const lack = reports.some(({ place }) => place !== null) ? 'quorum' : 'view'
  const [cause] = [
    ...about('no-answer', missing, names => `No answer from ${names}.`, ''),
    ...missingServers(reports, 0),
  ]
  // Only a group that has had a quorum can be re-formed.
  const loss = waits.find(({ reason }) => reason === 'no-quorum')
  return {
    reason: `no-${lack}`,
    members: cause?.members ?? [],
    text: `No member that answers has a ${lack}.${cause ? ` ${cause.text}` : ''}`,
    remedy: `Start the other members, or check the links to them.${loss ? ` ${loss.remedy}` : ''}`,
  }
}

/** @param named  how many of them another alert names */
function missingServers(reports: readonly MemberReport[], named: number): Alert[] {
  const counts = reports.flatMap(({ servers }) => servers ?? [])
  const [most] = counts.toSorted((a, b) => b.present - a.present)
  if (most === undefined || most.present + named >= most.expected) return []
  const members = most.names?.filter(name => !reports.some(report => report.name === name && report.place)) ?? []
  const missing = members.length > 0 ? ` ${clause(members, 'is', 'are')} missing.` : ''
  const text = `The view has only ${most.present} of ${most.expected} servers.${missing}`
  return [{ reason: 'missing-servers', members, text, remedy: 'Start the others, or check the links to them.' }]
}

/** Names of the members whose latest change is a recent exclusion, except for the `known` ones. */
function recentlyExcluded(reports: readonly MemberReport[], known: ReadonlySet<string>): string[] {
  const views = reports.flatMap(({ changes = [] }) => changes).filter(({ ageMs }) => ageMs < MISSED_MS)
  const oldestFirst = views.sort((a, b) => a.view - b.view).flatMap(({ members }) => members)
  const latest = new Map(oldestFirst.map(({ name, change }) => [name, change]))
  return [...latest].flatMap(([name, change]) => (change === 'excluded' && !known.has(name) ? name : []))
}
