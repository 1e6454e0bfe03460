import type { MemberReport, ReportedCounter, Sending } from 'tutti'
import type { Alert, MemberOverview, Overview, Wait } from 'tutti/observe'
import { columns } from '../../base/columns.js'
import { LINE_CHARS_MAX, shortened, thousands, wrapped } from '../columns.js'
import { healthTable } from '../health-table.js'
import { rateText } from '../rates.js'
import { printable, styler } from '../terminal.js'
import { feedLines } from './feed-lines.js'

interface Column {
  readonly heading: string
  readonly cell: (member: MemberOverview) => string
}

const rateColumn = (heading: string, counter: ReportedCounter): Column => ({
  heading,
  cell: ({ rates }) => figure(rates?.[counter]),
})

const sendingColumn = (heading: string, text: (sending: Sending) => string): Column => ({
  heading,
  cell: ({ report }) => (report?.sending ? text(report.sending) : '-'),
})

const RATES: readonly Column[] = [
  rateColumn('sent', 'messagesOut'),
  rateColumn('delivered', 'messagesIn'),
  rateColumn('NACKs', 'nacksSent'),
  rateColumn('suppr.', 'nacksSuppressed'),
  rateColumn('closings', 'windowClosings'),
]
const SENDING: readonly Column[] = [
  sendingColumn('send rate', ({ bytesPerSecond }) => rateText(bytesPerSecond)),
  sendingColumn('round trip', ({ roundTripMs }) => (roundTripMs === null ? '-' : durationText(roundTripMs))),
  sendingColumn('limited by', ({ limitedBy }) => limitedBy ?? '-'),
]
const LAG: Column = { heading: 'lag', cell: ({ lagMs }) => `${thousands(lagMs ?? 0)} ms` }
const MEMORY: Column = {
  heading: 'memory',
  cell: ({ report }) => (report?.memory === undefined ? '-' : `${Math.round(100 * report.memory.share)}%`),
}
/** A terminal of this width has room for RATES and SENDING in one table. */
const WIDE_CHARS = 116
/** The room for each further column. */
const COLUMN_CHARS = 10
/** The rest of the line is for the rates. */
const NAME_CHARS_MAX = 34
const VERSION_CHARS_MAX = 16

const list = (names: readonly string[]): string => names.map(printable).join(', ')

/** An overview as lines for a terminal of that width. */
export function linesOf(
  { group, views, outside, waits, alerts, health }: Overview,
  lineChars = LINE_CHARS_MAX,
): string[] {
  if (views.length + outside.length === 0) {
    if (alerts.length > 0) return [`${printable(group)}: no answer`, ...alerts.flatMap(alertOf)]
    const remedy =
      'Pass --peers and --secret-file if the group uses them. If it uses multicast, `tutti probe` tests that.'
    return wrapped(`No member of ${printable(group)} answers. ${remedy}`)
  }
  const sizes = views.map(({ id, members }) => `${members.length} member${members.length > 1 ? 's' : ''} in view ${id}`)
  if (views.length === 0) sizes.push('no view')
  const standstill = alerts.find(({ reason }) => reason === 'no-quorum' || reason === 'no-view')
  const silent = new Set((standstill ?? alerts.find(({ reason }) => reason === 'no-answer'))?.members)
  const isRepeated = ({ members }: Wait): boolean => standstill !== undefined && members.every(name => silent.has(name))
  const current = (member: MemberOverview): MemberOverview =>
    silent.has(member.name) ? { ...member, report: undefined, rates: undefined } : member
  const tables = [...views.map(({ members }) => members.map(current)), outside].filter(({ length }) => length > 0)
  const heading = `${printable(group)}: ${[...sizes, ...encryptionOf(tables.flat()), 'rates per second'].join(', ')}`
  return [
    heading,
    ...rosterOf(tables.flat()),
    ...alerts.flatMap(alertOf),
    ...waits.filter(wait => !isRepeated(wait)).flatMap(noticeOf),
    ...(health === undefined ? [] : ['', ...healthTable(health)]),
    ...tables.flatMap(members => [
      ...ratesOf(health ? members.map(withoutRank) : members, lineChars),
      '',
      ...identitiesOf(members),
      ...relaysOf(members, lineChars),
      ...feedLines(members, lineChars),
      ...metadataOf(members, lineChars),
    ]),
  ]
}

/** Hides the rank, because rank 0 of a Byzantine group is not a sequencer. */
const withoutRank = (member: MemberOverview): MemberOverview => ({ ...member, rank: null })

function rosterOf(members: readonly MemberOverview[]): string[] {
  const names = new Set(members.flatMap(({ report }) => report?.servers?.names ?? []))
  return names.size === 0 ? [] : wrapped(`servers: ${list([...names])}`)
}

function encryptionOf(members: readonly MemberOverview[]): string[] {
  const steps = members.flatMap(({ report }) => (report === undefined ? [] : stepOf(report)))
  const kinds = [...new Set(steps)].sort()
  if (kinds.length === 1) return kinds[0] === 'unencrypted' ? [] : kinds
  return kinds.map(kind => `${steps.filter(step => step === kind).length} ${kind}`)
}

const stepOf = ({ sealed, plaintext }: MemberReport): string =>
  plaintext ? `plaintext ${plaintext}` : sealed ? 'encrypted' : 'unencrypted'

function alertOf({ text, remedy }: Pick<Alert, 'text' | 'remedy'>): string[] {
  const style = styler(process.stdout)
  return ['', ...wrapped(printable(text)).map(line => style('red', line)), ...wrapped(remedy)]
}

function noticeOf({ members, waiting, problem, remedy }: Wait): string[] {
  const others = waiting.filter(name => !members.includes(name))
  const consequence = others.length > 0 ? `Waiting: ${list(others)}. ` : ''
  return alertOf({ text: `${list(members)} ${problem}.`, remedy: consequence + remedy })
}

function ratesOf(members: readonly MemberOverview[], lineChars: number): string[] {
  const hasLags = members.some(({ lagMs }) => lagMs !== undefined)
  const hasMemory = members.some(({ report }) => report?.memory !== undefined)
  const further = [...(hasLags ? [LAG] : []), ...(hasMemory ? [MEMORY] : [])]
  const sending = [...SENDING, ...further]
  const parts = lineChars >= WIDE_CHARS + further.length * COLUMN_CHARS ? [[...RATES, ...sending]] : [RATES, sending]
  return parts.flatMap(part => ['', ...tableOf(members, part, lineChars)])
}

function tableOf(members: readonly MemberOverview[], shown: readonly Column[], lineChars: number): string[] {
  const style = styler(process.stdout)
  const headings = shown.map(({ heading }) => heading)
  const cells = members.map(member => shown.map(({ cell }) => cell(member)))
  const [{ length: takenChars }] = columns([headings, ...cells].map(row => ['  ', ...row]))
  const nameChars = Math.min(NAME_CHARS_MAX, lineChars - takenChars)
  const rows = members.map((member, i) => [titleOf(member, nameChars), ...cells[i]])
  const [head, ...lines] = columns([['  member by rank', ...headings], ...rows])
  return [
    style('dim', head),
    ...lines.map((line, i) => (members[i].waitedForBy.length > 0 ? style('red', line) : line)),
  ].map(line => line.trimEnd())
}

/** The identities get their own table, because the rates already fill a line. */
function identitiesOf(members: readonly MemberOverview[]): string[] {
  const rows = members.map(({ name, report }) => {
    const title = `  ${shortened(printable(name), NAME_CHARS_MAX)}`
    if (report === undefined) return [title, '-', '-', '-']
    const { endpoint, voter, version } = report
    const host = endpoint.address.includes(':') ? `[${endpoint.address}]` : endpoint.address
    const vote = voter === null ? '?' : voter ? 'yes' : 'no'
    return [title, `${host}:${endpoint.port}`, vote, shortened(printable(version), VERSION_CHARS_MAX)]
  })
  const [head, ...lines] = columns([['  member', 'address', 'vote', 'version'], ...rows])
  return [styler(process.stdout)('dim', head), ...lines]
}

/** The clients that talk through a server, and the servers that relay for them. Only a voter relays. */
function relaysOf(members: readonly MemberOverview[], lineChars: number): string[] {
  const involved = members.filter(({ report }) => report?.relayed !== undefined)
  if (involved.length === 0) return []
  const [head, ...titles] = columns([
    ['  member'],
    ...involved.map(({ name }) => [`  ${shortened(printable(name), NAME_CHARS_MAX)}`]),
  ])
  const lines = involved.map(({ report }, i) => {
    const { voter, relayed = [], relayedOmitted = 0 } = report!
    const count = relayed.length + relayedOmitted
    const clients = `${thousands(count)} client${count > 1 ? 's' : ''}`
    const names = relayed.length > 0 ? `: ${list(relayedOmitted > 0 ? [...relayed, '...'] : relayed)}` : ''
    return shortened(`${titles[i]}  ${voter ? 'relays for' : 'is relayed to'} ${clients}${names}`, lineChars)
  })
  return ['', styler(process.stdout)('dim', `${head}  relaying`), ...lines]
}

function metadataOf(members: readonly MemberOverview[], lineChars: number): string[] {
  const described = members.filter(({ report }) => report?.meta !== undefined)
  if (described.length === 0) return []
  const names = columns([
    ['  member'],
    ...described.map(({ name }) => [`  ${shortened(printable(name), NAME_CHARS_MAX)}`]),
  ])
  const texts = ['meta', ...described.map(({ report }) => printable(JSON.stringify(report!.meta)))]
  const [head, ...lines] = names.map((name, i) => shortened(`${name}  ${texts[i]}`, lineChars))
  return ['', styler(process.stdout)('dim', head), ...lines]
}

/** The name of a member, marked if others wait for it, and its part in the group. */
function titleOf({ name, rank, isLeader, waitedForBy, report }: MemberOverview, charsMax: number): string {
  const disk = report?.diskFault && `disk ${report.diskFault}`
  const absence = report === undefined ? 'no answer' : report.place === null && 'no view'
  const notes = [isLeader && 'leader', rank === 0 && 'sequencer', absence, disk].filter(Boolean)
  const text = notes.length > 0 ? ` (${notes.join(', ')})` : ''
  const mark = waitedForBy.length > 0 ? '! ' : '  '
  return mark + shortened(printable(name), Math.max(1, charsMax - text.length)) + text
}

const durationText = (ms: number): string => `${ms < 100 ? ms.toFixed(ms < 10 ? 2 : 1) : thousands(ms)} ms`

const figure = (rate: number | undefined): string =>
  rate === undefined ? '-' : rate > 0 && rate < 10 ? rate.toFixed(1) : thousands(rate)
