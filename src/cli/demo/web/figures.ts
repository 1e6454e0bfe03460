// This file also runs in the browser.
import type {
  Caption,
  DeliveryMark,
  LaneState,
  Mark,
  PacketMark,
  SplitMark,
  StateMark,
  ViewBandMark,
} from '../../../sim/diagram/marks.js'
import { endOf, isAside } from './axis.js'
import { Labels } from './labels.js'
import * as shapes from './shapes.js'
import { type Point, type SvgShape, shape, widthOf } from './shapes.js'
import { describe } from './words.js'

/** Where lanes and times are, in pixels. */
export interface Grid {
  readonly lanes: readonly string[]
  /** The size of the page's text. */
  readonly em: number
  /** The distance between two lanes. */
  readonly gap: number
  xOf(ms: number): number
  yOf(lane: string): number
}

/** What a chapter's text is about. */
export type Emphasis = Pick<Caption, 'focus' | 'tinted'>

/** A shape that appears at a time. Bands and wires grow with the time. The layers are listed from the bottom. */
export interface Figure {
  readonly layer: 'bands' | 'wires' | 'symbols' | 'labels'
  readonly atMs: number
  /** The x coordinate of its right end. */
  readonly toX: number
  readonly shape: SvgShape
}

const STATE_LABELS: Readonly<Partial<Record<LaneState, string>>> = {
  joining: 'start',
  holding: 'locked',
  blocked: 'blocked',
  down: 'crash',
}
/** A shorter wait between arrival and delivery is not drawn. */
export const HELD_MS_MIN = 1.5
const VIEWS_MAX = 8

/** Turns each mark into figures. It takes the marks in order, and never moves a figure afterwards. */
export class MarkFigures {
  readonly #grid: Grid
  readonly #emphasis: Emphasis
  readonly #labels = new Labels()
  /** The radius of a symbol, and the size of a label. */
  readonly #r: number
  readonly #size: number
  /** Where the last symbol of each lane ends. Simultaneous symbols are placed side by side. */
  readonly #takenX = new Map<string, number>()
  readonly #states = new Map<string, LaneState>()
  /** The last packet label of each lane. */
  readonly #said = new Map<string | undefined, { readonly label: string; readonly x: number }>()
  /** For each recent view, the x coordinate at which each member installed it. */
  readonly #boundaries = new Map<string, Map<string, number>>()
  #splitAbove: string | null = null

  constructor(grid: Grid, emphasis: Emphasis) {
    this.#grid = grid
    this.#emphasis = emphasis
    this.#r = Math.min(grid.em * 0.72, grid.gap * 0.4)
    this.#size = Math.max(10, Math.min(grid.em * 0.85, grid.gap * 0.42))
  }

  of(mark: Mark): Figure[] {
    switch (mark.kind) {
      case 'packet':
        return this.#ofPacket(mark)
      case 'delivery':
        return this.#ofDelivery(mark)
      case 'suppression':
        return [this.#symbol(mark, shapes.suppression(this.#stand(mark, this.#r * 0.8), this.#r * 0.72))]
      case 'view':
        return this.#ofView(mark)
      case 'state':
        return this.#ofState(mark)
      case 'note': {
        const point = this.#stand(mark, this.#r * 0.8)
        const symbol = this.#symbol(mark, shapes.diamond(point, this.#r * 0.8, mark.tone))
        return [symbol, ...this.#label(mark, `event ${mark.tone}`, mark.label, point, this.#outwards(mark.lane))]
      }
      case 'split':
        return this.#ofSplit(mark)
      case 'score':
      case 'knowledge':
        return []
    }
  }

  #ofPacket(mark: PacketMark): Figure[] {
    const { lanes, xOf, yOf, gap, em } = this.#grid
    const { atMs, lane, type, label, legs } = mark
    const from = { x: xOf(atMs), y: yOf(lane) }
    const isFaint = isAside(mark, this.#emphasis.focus)
    const carriesMessage = type === 'data' || type === 'repair'
    const tips: Point[] = []
    const stumps: Point[] = []
    const losses: Figure[] = []
    for (const { to, atMs, isLost } of legs) {
      const end = { x: xOf(atMs), y: yOf(to) }
      if (!isLost) {
        tips.push(shapes.shortOf(from, end, carriesMessage && !isFaint ? this.#r * 0.9 : 1))
        continue
      }
      // A packet that a partition stops ends at its line.
      const beyond = this.#splitAbove === null ? 0 : (end.y - yOf(this.#splitAbove) + gap / 2) / (end.y - from.y)
      const isCutOff = beyond > 0 && beyond < 1
      const stump = isCutOff ? shapes.between(end, from, beyond) : shapes.shortOf(from, end, Math.min(gap * 0.25, em))
      const isGrave = !isFaint && (carriesMessage || (lanes.length <= 8 && !isCutOff))
      const cross = shapes.cross(isGrave ? 'loss' : 'loss aside', stump, this.#r * (isGrave ? 0.5 : 0.28))
      stumps.push(stump)
      if (isGrave) this.#labels.reserve(stump, this.#r / 2, this.#r / 4)
      losses.push({ layer: 'symbols', atMs, toX: end.x + em, shape: tagged(cross, { lane: to }) })
    }
    const style = `${type} ${isFaint ? 'aside' : this.#tintOf(label)}`.trim()
    const name = `packet ${style}${legs.length > 8 ? ' wide' : ''}`
    const wire = titled(shapes.arrows(name, from, tips, stumps, this.#size * (isFaint ? 0.45 : 0.68)), mark)
    const figures: Figure[] = [{ layer: 'wires', atMs, toX: xOf(endOf(mark)), shape: wire }, ...losses]
    // In a large group, one label stands for the answers of all members.
    const speaker = type === 'ballot' && lanes.length > 8 ? undefined : lane
    const said = this.#said.get(speaker)
    if (isFaint || (said?.label === label && from.x - said.x < (speaker === undefined ? 4 : 1) * em)) return figures
    this.#said.set(speaker, { label, x: from.x })
    const side = legs.length > 0 && legs.every(({ to }) => yOf(to) < from.y) ? 1 : -1
    return [...figures, ...this.#label(mark, style, type === 'data' ? `send ${label}` : label, from, side)]
  }

  #ofDelivery(mark: DeliveryMark): Figure[] {
    const { atMs, arrivedMs, label, isReplay } = mark
    const point = this.#stand(mark, shapes.reachOf(label, this.#r))
    const symbol = this.#symbol(mark, shapes.delivery(point, this.#r, label, isReplay ? 'replay' : this.#tintOf(label)))
    if (atMs - arrivedMs < HELD_MS_MIN) return [symbol]
    const held = shapes.line('held', { x: this.#grid.xOf(arrivedMs), y: point.y }, point)
    return [symbol, { layer: 'bands', atMs: arrivedMs, toX: point.x, shape: held }]
  }

  /** Each member draws its part of the boundary, and joins it to those of its neighbours. */
  #ofView(mark: ViewBandMark): Figure[] {
    const { lanes, gap, yOf } = this.#grid
    const { atMs, lane, lineage, id, members, cause } = mark
    const key = `${lineage} ${id}`
    const boundary = this.#boundaries.get(key) ?? new Map<string, number>()
    this.#boundaries.set(key, boundary)
    if (this.#boundaries.size > VIEWS_MAX) this.#boundaries.delete(this.#boundaries.keys().next().value!)
    const { x, y } = this.#stand(mark, this.#r * 0.3)
    this.#labels.reserve({ x, y }, 1, Math.min(gap / 2, 1.2 * this.#r))
    const [above, below] = [-1, 1].map(side => {
      const neighbourX = boundary.get(lanes[lanes.indexOf(lane) + side])
      const isNear = neighbourX !== undefined && Math.abs(neighbourX - x) < 8 * this.#grid.em
      const neighbour = lanes[lanes.indexOf(lane) + side]
      const reach = members.includes(neighbour) ? gap / 2 : Math.min(gap / 2, 1.6 * this.#r)
      const corner = { x, y: y + side * reach }
      return isNear ? [corner, { x: neighbourX, y: corner.y }] : [corner]
    })
    const figures = [this.#symbol(mark, tagged(shapes.line('view', ...above.reverse(), ...below), { id }))]
    boundary.set(lane, x)
    if (boundary.size > 1) return figures
    const top = yOf(lanes[0]) - this.#r - this.#size * 1.85
    for (const label of [`view ${id}: ${cause}`, `view ${id}`]) {
      const half = widthOf(label, this.#size) / 2
      const centres = [0, -half, half].map(dx => ({ x: x + dx, y: top }))
      const centre = this.#labels.place(label, this.#size, centres)
      if (centre === undefined) continue
      const leader = shapes.line('leader', { x, y: top + this.#size * 0.6 }, { x, y })
      figures.push({ layer: 'bands', atMs, toX: x, shape: leader })
      return [...figures, this.#text(atMs, 'event boundary', label, centre)]
    }
    return figures
  }

  #ofState(mark: StateMark): Figure[] {
    const label = STATE_LABELS[mark.state]
    const before = this.#states.get(mark.lane)
    this.#states.set(mark.lane, mark.state)
    if (label === undefined) return []
    if (mark.state !== 'down') {
      const point = { x: this.#grid.xOf(mark.atMs), y: this.#grid.yOf(mark.lane) }
      const start = { x: point.x + widthOf(label, this.#size) / 2 + this.#size, y: point.y }
      if (mark.state !== 'joining') return this.#label(mark, `event ${mark.state}`, label, start, 1)
      // A member that was excluded joins again without a restart.
      if (before !== undefined && before !== 'down') return []
      return this.#label(mark, 'event joining', before === 'down' ? 'restart' : label, point, -1)
    }
    const point = this.#stand(mark, this.#r * 0.85)
    const symbol = this.#symbol(mark, shapes.crash(point, this.#r * 0.85))
    return [symbol, ...this.#label(mark, 'event down', label, point, this.#outwards(mark.lane))]
  }

  #ofSplit({ atMs, above }: SplitMark): Figure[] {
    const { xOf, yOf, gap } = this.#grid
    const lane = above ?? this.#splitAbove
    this.#splitAbove = above
    if (lane === null) return []
    const [label, tone, side] = above === null ? ['healed', 'good', 1] : ['partition', 'bad', -1]
    const centre = {
      x: xOf(atMs) + (side * (widthOf(label, this.#size) + 1.5 * this.#size)) / 2,
      y: yOf(lane) - gap / 2,
    }
    return [this.#text(atMs, `event ${tone}`, label, centre)]
  }

  /** Returns the side of a lane on which its labels go. The last lane has more room below than above. */
  #outwards(lane: string): number {
    return lane === this.#grid.lanes.at(-1) ? 1 : -1
  }

  /** Returns the CSS class that tints a message, and any packet whose label ends with that message. */
  #tintOf(label: string): string {
    const index = this.#emphasis.tinted?.indexOf(label.split(' ').at(-1)!) ?? -1
    return index < 0 ? '' : `tint-${index}`
  }

  /** Reserves a place for a symbol on its lane, and returns it. */
  #stand({ atMs, lane }: { atMs: number; lane: string }, halfWidth: number): Point {
    const x = Math.max(this.#grid.xOf(atMs), (this.#takenX.get(lane) ?? -Infinity) + halfWidth + 1.5)
    const point = { x, y: this.#grid.yOf(lane) }
    this.#takenX.set(lane, x + halfWidth)
    this.#labels.reserve(point, halfWidth, this.#r * 0.6)
    return point
  }

  #symbol(mark: Mark & { lane: string }, symbol: SvgShape): Figure {
    return { layer: 'symbols', atMs: mark.atMs, toX: this.#takenX.get(mark.lane)!, shape: titled(symbol, mark) }
  }

  /**
   * Places a label. A packet's label is left out if there is no room.
   * @param side  -1 to prefer the space above the lane, 1 for below
   */
  #label({ kind, atMs }: Mark, name: string, label: string, { x, y }: Point, side: number): Figure[] {
    const { gap, xOf } = this.#grid
    const half = widthOf(label, this.#size) / 2
    const dy = Math.min(gap / 2, this.#r + this.#size * 0.65)
    const rows = gap > 2 * (dy + this.#size * 1.5) ? [dy, dy + this.#size * 1.05] : [dy]
    const beside = half + this.#size / 4
    const shifts =
      kind !== 'packet' ? [0, half, -half] : name.startsWith('data') ? [-beside / 2, 0] : [-beside, 0, beside]
    const centres = rows.flatMap(row =>
      [side, -side].flatMap(sign =>
        shifts.map(dx => ({ x: Math.max(x + dx, xOf(0) + half - this.#size), y: y + sign * row })),
      ),
    )
    const centre = this.#labels.place(label, this.#size, centres) ?? (kind === 'packet' ? undefined : centres[0])
    return centre === undefined ? [] : [this.#text(atMs, name, label, centre)]
  }

  #text(atMs: number, name: string, label: string, centre: Point): Figure {
    const toX = centre.x + widthOf(label, this.#size * shapes.BOLD) / 2
    return { layer: 'labels', atMs, toX, shape: shapes.text(`label ${name}`, centre, this.#size, label) }
  }
}

/** Adds `data-` attributes, which say what a shape stands for. */
function tagged({ tag, attributes, content }: SvgShape, data: SvgShape['attributes']): SvgShape {
  const entries = Object.entries(data).map(([name, value]) => [`data-${name}`, value])
  return shape(tag, { ...attributes, ...Object.fromEntries(entries) }, content)
}

/** Adds the lane, and a description for tooltips and screen readers. */
function titled({ tag, attributes, content }: SvgShape, mark: Mark & { lane: string }): SvgShape {
  const title = shape('title', {}, describe(mark) ?? '')
  return tagged(shape(tag, attributes, [title, ...(content as SvgShape[])]), { lane: mark.lane })
}
