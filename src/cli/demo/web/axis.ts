// This file also runs in the browser.
import type { Mark, PacketType } from '../../../sim/diagram/marks.js'

/** A stretch of time in which nothing visible happens. It is drawn shortened. */
export interface Fold {
  readonly fromMs: number
  readonly toMs: number
}

/** Maps simulated time to a position, in units. A unit is as long as a millisecond at full scale. */
export interface Axis {
  /** Infinity for a run without an end. */
  readonly length: number
  readonly folds: readonly Fold[]
  positionOf(ms: number): number
  timeAt(position: number): number
}

export const LINEAR: Axis = { length: Infinity, folds: [], positionOf: ms => ms, timeAt: position => position }

/** The scale while no packet of the focus is in flight. */
const IDLE = 0.35
/** A longer pause is marked as a fold. */
const PAUSE_MS_MAX = 60
/** A pause shrinks to this width, but not below the scale `FOLDED`, so that a long wait looks long. */
const FOLD_UNITS = 7
const FOLDED = 0.02
/** The time around an event that is drawn at full scale. */
const EVENT_MS = 2

/**
 * A packet takes 5 ms, and the detection of a crash hundreds. This axis shortens the time in which little happens, so
 * that both fit on one screen.
 */
export function foldedAxis(marks: readonly Mark[], focus: readonly PacketType[]): Axis {
  const endMs = Math.ceil(marks.reduce((ms, mark) => Math.max(ms, endOf(mark)), 0))
  const scales = new Array<number>(endMs).fill(0)
  for (const mark of marks) {
    if (mark.kind === 'score' || mark.kind === 'knowledge' || isAside(mark, focus)) continue
    const marginMs = mark.kind === 'packet' ? 0 : EVENT_MS
    const toMs = Math.min(endMs, endOf(mark) + marginMs)
    for (let ms = Math.max(0, Math.floor(mark.atMs - marginMs)); ms < toMs; ms++)
      scales[ms] = Math.max(scales[ms], mark.kind === 'view' ? IDLE : 1)
  }
  const folds: Fold[] = []
  for (let fromMs = scales.indexOf(0); fromMs >= 0; fromMs = scales.indexOf(0, fromMs)) {
    let toMs = fromMs
    while (scales[toMs] === 0) toMs++
    if (toMs - fromMs > PAUSE_MS_MAX) folds.push({ fromMs, toMs })
    scales.fill(Math.max(FOLDED, Math.min(IDLE, FOLD_UNITS / (toMs - fromMs))), fromMs, toMs)
  }
  const positions = [0]
  for (const scale of scales) positions.push(positions.at(-1)! + scale)
  const onAxis = (ms: number): number => Math.max(0, Math.min(endMs - 1, ms))
  return {
    length: positions[endMs],
    folds,
    positionOf(ms) {
      const whole = onAxis(Math.floor(ms))
      return positions[whole] + (ms - whole) * scales[whole]
    },
    timeAt(position) {
      const whole = onAxis(positions.findLastIndex(each => each <= position))
      return whole + (position - positions[whole]) / scales[whole]
    },
  }
}

/** When a mark ends. For a packet, that is the time of its last arrival. */
export const endOf = (mark: Mark): number =>
  mark.kind === 'packet' ? Math.max(mark.atMs, ...mark.legs.map(({ atMs }) => atMs)) : mark.atMs

/** Whether a mark is a packet that adds nothing to the story. */
export const isAside = (mark: Mark, focus: readonly PacketType[]): boolean =>
  mark.kind === 'packet' && (mark.isRedundant || !focus.includes(mark.type))
