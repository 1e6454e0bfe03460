// This file also runs in the browser.
import type { Mark, PacketMark, SplitMark, StateMark } from '../../../sim/diagram/marks.js'
import { type Axis, endOf, isAside } from './axis.js'
import { type Emphasis, type Figure, type Grid, MarkFigures } from './figures.js'
import { BOLD, dot, line, round, type SvgShape, shape, text, widthOf } from './shapes.js'
import { duration } from './words.js'

export interface SheetOptions extends Emphasis {
  readonly width: number
  readonly height: number
  /** The size of the page's text. */
  readonly em: number
  readonly axis: Axis
  /** Whether packets outside the focus are drawn too. */
  readonly showsAll: boolean
}

/** The diagram at one moment. A shape that stays from one frame to the next is the same object. */
export interface SheetFrame {
  /** How far the layers are shifted to the right. */
  readonly shiftX: number
  /** Bands and wires end here. */
  readonly nowX: number
  readonly layers: Readonly<Record<'ground' | Figure['layer'] | 'flying', SvgShape[]>>
}

const TICK_STEPS_MS = [5, 10, 20, 50, 100, 200]
const PACKET_MS_MAX = 50
/** In em: the largest distance between two lanes, and how much of a row the next one repeats. */
const GAP_MAX = 9
const OVERLAP = 3
/** In em: the room above and below the lanes, and the part of it that the labels of the first lane need. */
const MARGIN = 3.1
const LABEL_MARGIN = 1.8
/** In em: lanes that are closer than this leave too little room for the labels between them. */
const GAP_CROWDED = 2.5

/** A space-time diagram: a lane for each member, and time from left to right. */
export class Sheet {
  /** The width of the members' names. */
  readonly gutter: number
  readonly names: readonly SvgShape[]
  /** Pixels for each unit of the axis. */
  readonly scale: number
  rows = 1
  readonly #options: SheetOptions
  readonly #grid: Grid
  readonly #drawer: MarkFigures
  /** The position on the axis that has x = 0. A browser draws large coordinates imprecisely. */
  readonly #origin: number
  #figures: Figure[] = []
  #packets: PacketMark[] = []
  #states: (StateMark | SplitMark)[] = []

  /**
   * Returns sheets with a common scale, at which the whole axis fits their width. If that scale would be below
   * `scaleMin`, the axis wraps into rows, like a musical score.
   */
  static fitted(panels: readonly (readonly Mark[])[], options: SheetOptions, scaleMin: number): Sheet[] {
    const { width, em, axis } = options
    const sheetsAt = (scale: number): Sheet[] => panels.map(marks => new Sheet(marks, options, scale))
    const stride = width - sheetsAt(1)[0].gutter - OVERLAP * em
    const rows = Math.max(1, Math.ceil((axis.length * scaleMin) / stride))
    const room = rows * stride + (OVERLAP - 1.5) * em
    const overhang = Math.max(...sheetsAt(room / axis.length).map(sheet => sheet.#rightX)) - room
    const sheets = sheetsAt((room - Math.max(0, overhang)) / axis.length)
    for (const sheet of sheets) sheet.rows = rows
    return sheets
  }

  /**
   * @param marks  must include the state of each lane
   * @param origin  a position near those that will be shown
   */
  constructor(marks: readonly Mark[], options: SheetOptions, scale: number, origin = 0) {
    const { height, em, axis } = options
    const lanes = lanesOf(marks)
    // Above the lanes are the names of views, and below them the times.
    const bottom = MARGIN * em
    // Crowded lanes take the room of these names, if the run has no view to name.
    const mayHaveViews = axis.length === Infinity || marks.some(({ kind }) => kind === 'view')
    const spare = height - bottom - GAP_CROWDED * em * (lanes.length - 1)
    const top = mayHaveViews ? MARGIN * em : Math.max(LABEL_MARGIN * em, Math.min(MARGIN * em, spare))
    const gap = Math.min(GAP_MAX * em, (height - top - bottom) / Math.max(1, lanes.length - 1))
    const firstY = top + (height - top - bottom - gap * (lanes.length - 1)) / 2
    const size = Math.min(em, gap * 0.68)
    this.scale = scale
    this.#options = options
    this.#origin = origin
    this.#grid = {
      lanes,
      em,
      gap,
      xOf: ms => (axis.positionOf(ms) - origin) * scale,
      yOf: lane => firstY + gap * lanes.indexOf(lane),
    }
    this.gutter = Math.ceil(Math.max(...lanes.map(lane => widthOf(lane, size * BOLD))) + size * 0.6)
    this.names = lanes.map(lane => text('name', { x: this.gutter - size / 2, y: this.#grid.yOf(lane) }, size, lane))
    this.#drawer = new MarkFigures(this.#grid, options)
    this.add(marks)
  }

  /** Whether a sheet can take these marks: it has their lanes, and they are near its origin. */
  suits(marks: readonly Mark[]): boolean {
    const { lanes, xOf } = this.#grid
    return lanesOf(marks).every(lane => lanes.includes(lane)) && xOf(marks.at(-1)?.atMs ?? 0) < 100_000
  }

  add(marks: readonly Mark[]): void {
    for (const mark of marks) {
      const isFaint = isAside(mark, this.#options.focus)
      if (isFaint && !this.#options.showsAll) continue
      if (mark.kind === 'packet' && !isFaint) this.#packets.push(mark)
      if (mark.kind === 'state' || mark.kind === 'split') this.#states.push(mark)
      this.#figures.push(...this.#drawer.of(mark))
    }
  }

  forget(beforeMs: number): void {
    this.#figures = this.#figures.filter(({ atMs }) => atMs >= beforeMs)
    this.#packets = this.#packets.filter(({ atMs }) => atMs >= beforeMs)
    this.#states = since(this.#states, beforeMs)
  }

  /** Returns the diagram at one moment. An endless sheet scrolls with the present. */
  frame(nowMs: number, row = 0): SheetFrame {
    const { width, em, axis } = this.#options
    const position = Math.min(axis.length, axis.positionOf(nowMs))
    const nowX = (position - this.#origin) * this.scale
    const room = width - this.gutter
    const startX = -this.#origin * this.scale - em
    const leftX =
      axis.length === Infinity
        ? Math.max(startX, nowX + Math.min(room / 5, 7 * em) - room)
        : startX + row * (room - OVERLAP * em)
    const endX = position < axis.length ? nowX : leftX + room
    const layers: SheetFrame['layers'] = {
      ground: [...this.#ruler(leftX, leftX + room, nowX), ...this.#lanes(leftX, leftX + room, endX, nowMs)],
      bands: [],
      wires: [],
      symbols: [],
      labels: [],
      flying: this.#flying(nowMs),
    }
    for (const figure of this.#figures) {
      if (figure.atMs > nowMs || figure.toX < leftX) continue
      if (figure.layer === 'labels' && axis.length < Infinity)
        layers.labels.push(...within(figure, leftX, leftX + room, row === 0 ? 0 : OVERLAP * em))
      else layers[figure.layer].push(figure.shape)
    }
    if (position < axis.length)
      layers.flying.push(line('now', { x: nowX, y: em }, { x: nowX, y: this.#rulerY - em / 2 }))
    return { shiftX: round(-leftX), nowX: round(nowX - leftX), layers }
  }

  get #rightX(): number {
    return this.#figures.reduce((x, { toX }) => Math.max(x, toX), 0)
  }

  get #rulerY(): number {
    return this.#options.height - this.#options.em * 0.6
  }

  /** Draws the time labels, and the folds up to the present. */
  #ruler(leftX: number, rightX: number, nowX: number): SvgShape[] {
    const { em, axis } = this.#options
    const { xOf } = this.#grid
    const [y, size] = [this.#rulerY, Math.max(10, em * 0.7)]
    const shapes: SvgShape[] = []
    const taken: number[] = []
    const drawn: number[] = []
    for (const { fromMs, toMs } of axis.folds) {
      const [x, width] = [xOf(fromMs), xOf(toMs) - xOf(fromMs)]
      taken.push(x + width / 2)
      if (x > nowX) continue
      drawn.push(x + width / 2)
      const box = { x: round(x + width * 0.15), y: 1.5 * em, width: round(width * 0.7), height: round(y - 2.1 * em) }
      shapes.push(shape('rect', { class: 'fold', ...box, rx: 4 }))
      shapes.push(text('time pause', { x: x + width / 2, y }, size, `+${duration(toMs - fromMs)}`))
    }
    const room = 5.2 * size
    const stepMs = TICK_STEPS_MS.find(ms => ms * this.scale >= room) ?? TICK_STEPS_MS.at(-1)!
    const timeAt = (x: number): number => axis.timeAt(Math.max(0, Math.min(axis.length, x / this.scale + this.#origin)))
    const lastMs = timeAt(rightX - room / 2)
    for (let ms = Math.ceil(timeAt(leftX) / stepMs) * stepMs; ms <= lastMs; ms += stepMs) {
      const x = xOf(ms)
      if (x < leftX + size || axis.folds.some(({ fromMs, toMs }) => fromMs < ms && ms < toMs)) continue
      // Folds can crowd out all other times. So the short "0 ms" gives way only to a drawn label that it would touch.
      const isCrowded =
        ms === 0 ? drawn.some(other => other - x < 4 * size) : taken.some(other => Math.abs(other - x) < room - 0.01)
      if (isCrowded) continue
      taken.push(x)
      shapes.push(line('tick', { x, y: 1.5 * em }, { x, y: y - size }), text('time', { x, y }, size, duration(ms)))
    }
    return shapes
  }

  /** Draws the lanes, each in the style of its member's state. */
  #lanes(leftX: number, rightX: number, endX: number, nowMs: number): SvgShape[] {
    const { lanes, gap, xOf, yOf } = this.#grid
    const shapes = lanes.map(lane => line('future', { x: endX, y: yOf(lane) }, { x: rightX, y: yOf(lane) }))
    const ends = new Map<string | undefined, number>()
    for (const mark of this.#states.filter(({ atMs }) => atMs <= nowMs).reverse()) {
      const toX = ends.get(keyOf(mark)) ?? endX
      const fromX = mark.atMs === 0 ? xOf(0) - this.#options.em : xOf(mark.atMs)
      ends.set(keyOf(mark), fromX)
      if (toX <= leftX) continue
      // Cut off only whole periods of the dash patterns, so that the dashes move with the sheet.
      const x = fromX + Math.max(0, Math.floor((leftX - fromX) / 120) * 120)
      const stretch = (name: string, y: number): number => shapes.push(line(name, { x, y }, { x: toX, y }))
      if (mark.kind === 'state') stretch(`lane ${mark.state}`, yOf(mark.lane))
      else if (mark.above !== null) stretch('split', yOf(mark.above) - gap / 2)
    }
    return shapes
  }

  #flying(nowMs: number): SvgShape[] {
    const { em, gap, xOf, yOf } = this.#grid
    const dots: SvgShape[] = []
    for (const mark of this.#packets) {
      if (mark.atMs > nowMs || mark.atMs < nowMs - PACKET_MS_MAX || endOf(mark) <= nowMs) continue
      const [fromX, fromY, x] = [xOf(mark.atMs), yOf(mark.lane), xOf(nowMs)]
      for (const { to, atMs } of mark.legs.filter(({ isLost }) => !isLost)) {
        const y = fromY + ((yOf(to) - fromY) * (x - fromX)) / (xOf(atMs) - fromX)
        if (atMs > nowMs) dots.push(dot(mark.type, { x, y }, Math.min(em / 4, gap / 7)))
      }
    }
    return dots
  }
}

/**
 * Moves a label that the edge of a row would cut, or leaves it to another row.
 * @param shared  the width that the previous row shows too
 */
function within({ shape: label, toX }: Figure, leftX: number, rightX: number, shared: number): SvgShape[] {
  const x = label.attributes.x as number
  const fitting = Math.max(leftX + toX - x, Math.min(rightX - (toX - x), x))
  if (x < leftX || x > rightX || (fitting > x && x < leftX + shared)) return []
  return [fitting === x ? label : shape(label.tag, { ...label.attributes, x: round(fitting) }, label.content)]
}

export const lanesOf = (marks: readonly Mark[]): string[] => [
  ...new Set(marks.flatMap(mark => (mark.kind === 'state' ? [mark.lane] : []))),
]

const keyOf = (mark: Mark): string => ('lane' in mark ? `${mark.kind} ${mark.lane}` : mark.kind)

/** Drops the marks before a time, except those that are still in effect. */
export function since<T extends Mark>(marks: readonly T[], ms: number): T[] {
  const holding = new Map<string, T>()
  for (const mark of marks)
    if (mark.atMs < ms && ['state', 'split', 'score', 'knowledge'].includes(mark.kind)) holding.set(keyOf(mark), mark)
  return [...holding.values(), ...marks.filter(({ atMs }) => atMs >= ms)]
}
