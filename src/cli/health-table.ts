import type { Health } from 'tutti'
import { healthText } from '../base/health.js'
import { table, wrapped } from './columns.js'
import { printable } from './terminal.js'

/** The members of a Byzantine group, and how many more faults it tolerates. */
export function healthTable(health: Health): string[] {
  const rows = health.members.map(({ name, condition, isConvicted, height }) => [
    name,
    condition,
    `${height ?? '-'}`,
    [name === health.primary && 'primary', isConvicted && 'convicted'].filter(Boolean).join(', ') || '-',
  ])
  return [
    ...table([['MEMBER', 'CONDITION', 'BATCHES', 'NOTES'], ...rows]),
    '',
    ...wrapped(printable(healthText(health))),
  ]
}
