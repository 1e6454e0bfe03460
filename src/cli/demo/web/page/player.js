import { foldedAxis, isAside } from '../axis.js'
import { KEYS, keysOf, SAMPLE } from '../legend.js'
import { Sheet } from '../sheet.js'
import { describe, duration } from '../words.js'
import { byId, element, render, setText } from './dom.js'
import { RunPanel } from './panel.js'

/** The width of a millisecond, in em: the minimum in a chapter, and the usual one in the playground. */
const CHAPTER_SCALE_MIN = { alone: 0.42, compared: 0.26 }
const PLAYGROUND_SCALE = 0.4
/** A narrow playground is scaled down, so that it shows at least this much time. */
const PLAYGROUND_MS_MIN = 150
/** The same query as in style.css. Only on such a screen can a panel wrap into further rows. */
const SMALL_SCREEN = '(max-width: 1000px), (max-height: 560px)'
/** The legend entries for marks that never occur in the playground. */
const UNUSED_KEYS = ['replayed from the log', 'locked']
/** Marks have times in hundredths of a millisecond. */
const INSTANT_MS = 0.004

/** Shows a run at a position of its axis. */
export class RunPlayer {
  run
  position = 0
  #caption
  #panels
  #shown
  /** The member whose knowledge is shown. */
  #selected
  /** The row of each panel that showed the present at the last call of `follow`. */
  #presents

  constructor(run, caption) {
    this.run = run
    this.#caption = caption
    this.#selected = caption.selected
    this.#panels = run.panels.map(data => new RunPanel(data, caption.focus, lane => this.#select(lane)))
    byId('panels').dataset.count = run.panels.length
    byId('panels').replaceChildren(...this.#panels.map(({ node }) => node))
    this.#showLegend()
  }

  get isEndless() {
    return this.run.axis.length === Infinity
  }

  get isOver() {
    return this.run.isComplete && this.position >= this.run.to
  }

  /** Pixels for each unit of the axis. */
  get scale() {
    return this.#panels[0].sheet.scale
  }

  /** Redraws everything to fit the current size. */
  lay() {
    const { axis, panels, from } = this.run
    const em = Number.parseFloat(getComputedStyle(document.documentElement).fontSize)
    const isSmall = matchMedia(SMALL_SCREEN).matches
    if (!isSmall && !this.isEndless) for (const panel of this.#panels) panel.reserve()
    // The style sheet gives all diagrams the same size.
    const [size] = this.#panels.map(panel => panel.measure())
    const options = { ...size, ...this.#caption, em, axis, showsAll: byId('status').checked }
    const marks = panels.map(panel => panel.marks)
    const { alone, compared } = CHAPTER_SCALE_MIN
    const scaleMin = isSmall ? (panels.length === 1 || options.hasOwnAxes ? alone : compared) * em : 0
    const sheets = this.isEndless
      ? [new Sheet(marks[0], options, Math.min(PLAYGROUND_SCALE * em, size.width / PLAYGROUND_MS_MIN), from)]
      : options.hasOwnAxes
        ? marks.flatMap(own => Sheet.fitted([own], { ...options, axis: foldedAxis(own, options.focus) }, scaleMin))
        : Sheet.fitted(marks, options, scaleMin)
    for (const [i, panel] of this.#panels.entries()) panel.use(sheets[i])
    this.#shown = undefined
    this.show()
  }

  /** Adds the marks that the playground has produced since the last call. */
  add(marks) {
    const [{ sheet }] = this.#panels
    this.seek(this.position)
    if (!sheet.suits(marks)) return this.lay()
    sheet.add(marks)
    sheet.forget(this.run.oldestMs)
  }

  seek(position) {
    this.position = Math.max(this.run.from, Math.min(this.run.to, position))
  }

  /**
   * Goes to the next or the previous event. Returns false if there is none yet.
   * @param direction  1 or -1
   */
  step(direction) {
    const { axis, from, to } = this.run
    const nowMs = axis.timeAt(this.position)
    const times = this.#events()
      .map(({ atMs }) => atMs)
      .filter(atMs => direction * (atMs - nowMs) > INSTANT_MS)
    if (times.length === 0) this.seek(direction > 0 ? to : from)
    else this.seek(axis.positionOf(direction > 0 ? Math.min(...times) : Math.max(...times)))
    return times.length > 0
  }

  show() {
    if (this.position === this.#shown) return
    this.#shown = this.position
    const { axis, from, to } = this.run
    const nowMs = axis.timeAt(this.position)
    for (const panel of this.#panels) panel.show(nowMs + INSTANT_MS, this.#selected)
    setText(byId('clock'), duration(nowMs))
    setText(byId('event'), this.#narration(nowMs + INSTANT_MS))
    byId('position').value = (byId('position').max * (this.position - from)) / (to - from)
    byId('position').ariaValueText = duration(nowMs)
  }

  /**
   * On a small screen, scrolls to the present when that reaches another row of the panel that the user is looking at.
   * In between, the user scrolls freely.
   */
  follow(isPlaying) {
    const presents = this.#panels.map(({ present }) => present)
    // A run that opens paused leaves the page at its story.
    const before = this.#presents ?? (isPlaying ? [] : presents)
    this.#presents = presents
    if (presents.every((row, i) => row === before[i]) || !matchMedia(SMALL_SCREEN).matches) return
    const heights = this.#panels.map(({ node }) => {
      const { top, bottom } = node.getBoundingClientRect()
      return Math.min(bottom, innerHeight) - Math.max(top, 0)
    })
    const watched = heights.indexOf(Math.max(...heights))
    if (presents[watched] !== before[watched]) presents[watched].scrollIntoView({ block: 'nearest' })
  }

  #select(lane) {
    this.#selected = lane
    this.#shown = undefined
  }

  /** The arrival of a packet is an event only at the selected member. */
  #isEvent = mark => {
    const { focus } = this.#caption
    if (mark.kind === 'knowledge') return mark.lane === this.#selected && focus.includes(mark.cause?.type)
    return (!isAside(mark, focus) || byId('status').checked) && describe(mark) !== undefined
  }

  #events() {
    return this.run.panels.flatMap(({ marks }) => marks.filter(this.#isEvent))
  }

  /** Describes the latest event in any panel. */
  #narration(nowMs) {
    const { panels } = this.run
    const lasts = panels.map(({ marks }) => marks.findLast(mark => mark.atMs <= nowMs && this.#isEvent(mark)))
    const atMs = Math.max(...lasts.map(mark => mark?.atMs ?? -1))
    if (atMs < 0) return ''
    const latest = panels.flatMap(({ title, marks }) => {
      const events = marks.filter(mark => mark.atMs === atMs && this.#isEvent(mark))
      return events.length === 0 ? [] : [{ title, sentence: events.map(describe).join('; ') }]
    })
    const isCommon = latest.length === panels.length && latest.every(({ sentence }) => sentence === latest[0].sentence)
    return isCommon ? latest[0].sentence : latest.map(({ title, sentence }) => `${sentence} (${title})`).join('; ')
  }

  #showLegend() {
    const marks = this.run.panels.flatMap(panel => panel.marks)
    const keys = this.isEndless
      ? KEYS.filter(({ label }) => !UNUSED_KEYS.includes(label))
      : keysOf(marks, this.#caption)
    const attributes = { class: 'diagram', viewBox: `0 0 ${SAMPLE.width} ${SAMPLE.height}`, 'aria-hidden': true }
    const items = keys.map(({ label, sample }) =>
      element('li', {}, render({ tag: 'svg', attributes, content: [sample] }), label),
    )
    byId('legend').replaceChildren(...items)
  }
}
