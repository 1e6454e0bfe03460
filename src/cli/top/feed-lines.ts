import type { MemberOverview } from 'tutti/observe'
import { columns } from '../../base/columns.js'
import { sizeText } from '../../base/prose.js'
import { shortened, thousands } from '../columns.js'
import { printable, styler } from '../terminal.js'

const NAME_CHARS_MAX = 24
const BUS_CHARS_MAX = 12
/** The room for the indentation, the gaps and the number. */
const OTHER_CHARS = 24

/** The tables that say how far back each log reaches, and how far each subscription with `from` is behind. */
export function feedLines(members: readonly MemberOverview[], lineChars: number): string[] {
  const title = (name: string): string => `  ${shortened(printable(name), NAME_CHARS_MAX)}`
  const histories = members.flatMap(({ name, report }) => {
    if (report?.history === undefined) return []
    const { ageMs, index, keptBytes, state } = report.history
    return [[title(name), ageMs === null ? '-' : ageText(ageMs), thousands(index + 1), sizeText(keptBytes), state]]
  })
  const nameChars = Math.max(...members.map(({ name }) => title(name).length))
  const patternChars = Math.max(1, lineChars - nameChars - BUS_CHARS_MAX - OTHER_CHARS)
  const subscriptions = members.flatMap(({ name, report }) => [
    ...(report?.subscriptions ?? []).map(({ bus, pattern, behind }) => [
      title(name),
      shortened(printable(bus), BUS_CHARS_MAX),
      shortened(printable(pattern), patternChars),
      behind === null ? '?' : thousands(behind),
    ]),
    ...(report?.subscriptionsOmitted
      ? [[title(name), '', `and ${thousands(report.subscriptionsOmitted)} more`, '']]
      : []),
  ])
  return [
    ...tableOf(['  member', 'history', 'from message', 'kept files', 'state'], histories),
    ...tableOf(['  member', 'bus', 'subscription', 'messages behind'], subscriptions),
  ]
}

function tableOf(headings: readonly string[], rows: readonly (readonly string[])[]): string[] {
  if (rows.length === 0) return []
  const [head, ...lines] = columns([headings, ...rows])
  return ['', styler(process.stdout)('dim', head), ...lines.map(line => line.trimEnd())]
}

function ageText(ms: number): string {
  if (ms < 120_000) return `${Math.floor(ms / 1_000)} s`
  if (ms < 7_200_000) return `${Math.floor(ms / 60_000)} min`
  return ms < 172_800_000 ? `${(ms / 3_600_000).toFixed(1)} h` : `${(ms / 86_400_000).toFixed(1)} d`
}
