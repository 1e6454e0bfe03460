// This file also runs in the browser.
import type { Mark, PacketType } from '../../../sim/diagram/marks.js'
import { isAside } from './axis.js'
import { type Emphasis, HELD_MS_MIN } from './figures.js'
import { arrows, crash, cross, delivery, line, type SvgShape, suppression } from './shapes.js'

/** A sample is drawn into a box of this size. */
export const SAMPLE = { width: 36, height: 24 } as const

export interface LegendKey {
  readonly label: string
  readonly sample: SvgShape
  readonly explains: (mark: Mark) => boolean
}

const [LEFT, MIDDLE, RIGHT] = [2, 18, 34].map(x => ({ x, y: 12 }))

const ofPackets = (label: string, ...types: PacketType[]): LegendKey => ({
  label,
  sample: arrows(`packet ${types[0]}`, LEFT, [RIGHT], [], 10),
  explains: mark => mark.kind === 'packet' && types.includes(mark.type),
})

const ofState = (label: string, state: string): LegendKey => ({
  label,
  sample: line(`lane ${state}`, LEFT, RIGHT),
  explains: mark => mark.kind === 'state' && mark.state === state,
})

export const KEYS: readonly LegendKey[] = [
  ofPackets('message', 'data'),
  {
    label: 'lost',
    sample: cross('loss', MIDDLE, 6),
    explains: mark => mark.kind === 'packet' && mark.legs.some(({ isLost }) => isLost),
  },
  ofPackets('reveals a loss', 'hint'),
  ofPackets('NACK', 'nack'),
  { label: 'NACK suppressed', sample: suppression(MIDDLE, 8), explains: ({ kind }) => kind === 'suppression' },
  ofPackets('repair', 'repair'),
  ofPackets('protocol step', 'ballot', 'order', 'transfer', 'commit', 'vote'),
  {
    label: 'held back',
    sample: line('held', { ...LEFT, x: 6 }, { ...RIGHT, x: 30 }),
    explains: mark => mark.kind === 'delivery' && mark.atMs - mark.arrivedMs >= HELD_MS_MIN,
  },
  {
    label: 'delivered',
    sample: delivery(MIDDLE, 10, '1', ''),
    explains: mark => mark.kind === 'delivery' && !mark.isReplay,
  },
  {
    label: 'replayed from the log',
    sample: delivery(MIDDLE, 10, '1', 'replay'),
    explains: mark => mark.kind === 'delivery' && mark.isReplay,
  },
  { ...ofState('crash', 'down'), sample: crash(MIDDLE, 9) },
  ofState('locked', 'holding'),
  ofState('blocked', 'blocked'),
  {
    label: 'new view',
    sample: line('view', { x: 14, y: 1 }, { x: 14, y: 12 }, { x: 22, y: 12 }, { x: 22, y: 23 }),
    explains: ({ kind }) => kind === 'view',
  },
]

/** Returns the legend entries that these marks need. */
export function keysOf(marks: readonly Mark[], { focus, tinted = [] }: Emphasis): LegendKey[] {
  const votes = tinted.map(
    (text, i): LegendKey => ({
      label: `proposal or vote for ${text}`,
      sample: arrows(`packet vote tint-${i}`, LEFT, [RIGHT], [], 10),
      explains: mark => mark.kind === 'packet' && mark.type === 'vote' && mark.label.endsWith(` ${text}`),
    }),
  )
  return [...votes, ...KEYS].filter(({ explains }) => marks.some(mark => !isAside(mark, focus) && explains(mark)))
}
