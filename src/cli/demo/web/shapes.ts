// The symbols of the diagram, as SVG elements. page/diagram.css has their strokes and colours. This file also runs in
// the browser.
import type { NoteMark, PacketType } from '../../../sim/diagram/marks.js'

/** An SVG element. Its text is never markup. */
export interface SvgShape {
  readonly tag: string
  readonly attributes: Readonly<Record<string, string | number>>
  readonly content: string | readonly SvgShape[]
}

export interface Point {
  readonly x: number
  readonly y: number
}

export const shape = (
  tag: string,
  attributes: SvgShape['attributes'],
  content: SvgShape['content'] = [],
): SvgShape => ({
  tag,
  attributes,
  content,
})

export const round = (n: number): number => Math.round(n * 10) / 10
const pair = ({ x, y }: Point): string => `${round(x)} ${round(y)}`
const through = (...points: Point[]): string => `M${points.map(pair).join('L')}`
const at = (point: Point, name: string, parts: SvgShape[]): SvgShape =>
  shape('g', { class: name, transform: `translate(${pair(point)})` }, parts)

const NARROW = /[fijlrt :,′]/
const WIDE = /[mwMW\u0400-\u{10ffff}]/u

/** Bold text is wider by this factor. */
export const BOLD = 1.12

/** Estimates the width of a text in the widest of the usual system fonts. */
export const widthOf = (text: string, size: number): number =>
  size * [...text].reduce((sum, char) => sum + (NARROW.test(char) ? 0.36 : WIDE.test(char) ? 0.9 : 0.64), 0)

export const line = (name: string, ...points: Point[]): SvgShape =>
  shape('path', { class: name, d: through(...points) })

export const text = (name: string, { x, y }: Point, size: number, content: string): SvgShape =>
  shape('text', { class: name, x: round(x), y: round(y + size * 0.36), 'font-size': round(size) }, content)

export const between = (a: Point, b: Point, share: number): Point => ({
  x: a.x + (b.x - a.x) * share,
  y: a.y + (b.y - a.y) * share,
})

/** The point that lies `distance` before the end of a line. */
export const shortOf = (from: Point, to: Point, distance: number): Point =>
  between(to, from, Math.min(0.5, distance / Math.hypot(to.x - from.x, to.y - from.y)))

/** The lines of one packet. Those that end in `tips` get arrowheads. */
export function arrows(
  name: string,
  from: Point,
  tips: readonly Point[],
  stumps: readonly Point[],
  size: number,
): SvgShape {
  const heads = tips.map(tip => {
    const base = shortOf(from, tip, size)
    const [dx, dy] = [(tip.y - base.y) * 0.36, (base.x - tip.x) * 0.36]
    return `${through(tip, { x: base.x + dx, y: base.y + dy }, { x: base.x - dx, y: base.y - dy })}Z`
  })
  const ends = [...tips.map(tip => shortOf(from, tip, size * 0.8)), ...stumps]
  return shape('g', { class: name }, [
    shape('path', { class: 'wire', d: ends.map(end => through(from, end)).join('') }),
    shape('path', { class: 'head', d: heads.join('') }),
    shape('circle', { class: 'head', cx: round(from.x), cy: round(from.y), r: round(size * 0.3) }),
  ])
}

export const cross = (name: string, point: Point, r: number): SvgShape =>
  at(point, name, [shape('path', { d: crossOf(r) })])

const crossOf = (r: number): string =>
  through({ x: -r, y: -r }, { x: r, y: r }) + through({ x: -r, y: r }, { x: r, y: -r })

/** Returns half the width of a delivery's symbol. */
export const reachOf = (label: string, r: number): number => Math.max(r, widthOf(label, r * 1.2) / 2 + r * 0.3)

export function delivery(point: Point, r: number, label: string, name: string): SvgShape {
  const half = reachOf(label, r)
  const box = { x: round(-half), y: round(-r), width: round(2 * half), height: round(2 * r) }
  return at(point, `delivery ${name}`.trim(), [
    shape('rect', { ...box, rx: round(name === 'replay' ? r / 4 : r) }),
    text('', { x: 0, y: 0 }, r * 1.2, label),
  ])
}

export const suppression = (point: Point, r: number): SvgShape =>
  at(point, 'suppression', [
    shape('circle', { r: round(r) }),
    line('', { x: -r * 0.7, y: r * 0.7 }, { x: r * 0.7, y: -r * 0.7 }),
  ])

export const crash = (point: Point, r: number): SvgShape =>
  at(point, 'crash', [
    shape('rect', { x: round(-r), y: round(-r), width: round(2 * r), height: round(2 * r), rx: round(r / 5) }),
    shape('path', { d: crossOf(r / 2) }),
  ])

export const diamond = (point: Point, r: number, tone: NoteMark['tone']): SvgShape =>
  at(point, `note ${tone}`, [
    shape('path', { d: `${through({ x: -r, y: 0 }, { x: 0, y: -r }, { x: r, y: 0 }, { x: 0, y: r })}Z` }),
  ])

export const dot = (type: PacketType, { x, y }: Point, r: number): SvgShape =>
  shape('circle', { class: `flying ${type}`, cx: round(x), cy: round(y), r: round(r) })
