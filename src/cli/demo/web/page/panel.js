import { lanesOf } from '../sheet.js'
import { element, render } from './dom.js'

/** The layers from the bottom up, grouped into clipping windows. The second window ends at the present. */
const WINDOWS = [['ground'], ['bands', 'wires'], ['symbols', 'labels', 'flying']]
const NO_FACTS = [{ label: 'Nothing', value: 'Its process is not running.' }]

/** Keeps the children of a group equal to a list of shapes, and touches only those that differ. */
class Layer {
  node = render({ tag: 'g' })
  #nodes = new Map()

  show(shapes, shiftX) {
    const wanted = new Set(shapes)
    for (const [shape, node] of this.#nodes) {
      if (wanted.has(shape)) continue
      node.remove()
      this.#nodes.delete(shape)
    }
    for (const shape of shapes)
      if (!this.#nodes.has(shape)) this.#nodes.set(shape, this.node.appendChild(render(shape)))
    this.node.setAttribute('transform', `translate(${shiftX})`)
  }
}

/** One row of a sheet. */
class Row {
  node
  #names = render({ tag: 'g' })
  #layers = Object.fromEntries(WINDOWS.flat().map(name => [name, new Layer()]))
  #windows = WINDOWS.map(names => {
    const window = render({ tag: 'svg' })
    window.append(...names.map(name => this.#layers[name].node))
    return window
  })

  constructor(title) {
    const label = `${title}: space-time diagram. Step through it to hear each event.`
    this.node = render({ tag: 'svg', attributes: { class: 'diagram', role: 'img', 'aria-label': label } })
    this.node.append(this.#names, ...this.#windows)
  }

  use({ names, gutter }) {
    this.#names.replaceChildren(...names.map(render))
    for (const window of this.#windows) window.setAttribute('x', gutter)
  }

  show({ shiftX, nowX, layers }) {
    for (const [name, layer] of Object.entries(this.#layers)) layer.show(layers[name], shiftX)
    this.#windows[1].setAttribute('width', Math.max(0, nowX))
  }
}

/**
 * Tells the style sheet how tall a box gets with the tallest of its contents.
 * @template T
 * @param {HTMLElement} box
 * @param {T[]} contents
 * @param {(content: T) => void} show  puts one of the contents into the box
 */
function reserveHeight(box, contents, show) {
  box.style.removeProperty('--tallest')
  const { width } = box.getBoundingClientRect()
  const distinct = new Map(contents.map(content => [JSON.stringify(content), content]))
  // Copies are measured together, because a layout for each content would stall the page.
  const copies = [...distinct.values()].map(content => {
    show(content)
    const copy = box.cloneNode(true)
    Object.assign(copy.style, { position: 'absolute', top: 0, width: `${width}px` })
    return copy
  })
  box.after(...copies)
  const tallest = Math.max(...copies.map(copy => copy.getBoundingClientRect().height))
  for (const copy of copies) copy.remove()
  box.style.setProperty('--tallest', `${tallest}px`)
}

/** One run on the page: its title, its counters, its diagram, and what one member knows. */
export class RunPanel {
  node
  sheet
  /** The element of the row that shows the present. */
  present
  #data
  #score
  #counters = element('ul', { className: 'counters' })
  #summary
  #rows
  #focus
  #known
  #members = element('select', {})
  #facts = element('dl', { tabIndex: 0 })

  /**
   * @param data  the title and the marks of the run
   * @param select  called with the member that the user has selected
   */
  constructor(data, focus, select) {
    this.#focus = focus
    this.#data = data
    this.#rows = [new Row(data.title)]
    this.#summary = element('div', { className: 'summary' }, element('h2', {}, data.title), this.#counters)
    const title = element('label', {}, 'What ', this.#members, ' knows')
    const knowledge = element('div', { className: 'knowledge' }, title, this.#facts)
    this.node = element('section', { className: 'panel' }, this.#summary, this.#rows[0].node, knowledge)
    this.#members.addEventListener('change', () => select(this.#members.value))
    this.node.addEventListener('click', ({ target }) => target.matches('.name') && select(target.textContent))
    this.#listMembers()
    this.#showScore(0)
  }

  /** Makes room for all counters and facts of the run, so that none is cut off and the diagram keeps still. */
  reserve() {
    const { marks } = this.#data
    const counters = marks.filter(({ kind }) => kind === 'score').map(mark => mark.counters)
    const facts = marks.filter(({ kind }) => kind === 'knowledge').map(mark => this.#factsOf(mark))
    reserveHeight(this.#summary, counters, each => this.#listCounters(each))
    reserveHeight(this.#facts, [NO_FACTS, ...facts], each => this.#listFacts(each))
    this.#score = this.#known = null
  }

  /** Returns the size that is available to a row. */
  measure() {
    this.node.style.setProperty('--lanes', lanesOf(this.#data.marks).length)
    const { width, height } = this.#rows[0].node.getBoundingClientRect()
    return { width, height }
  }

  use(sheet) {
    this.sheet = sheet
    for (const { node } of this.#rows.splice(sheet.rows)) node.remove()
    while (this.#rows.length < sheet.rows) {
      this.#rows.push(new Row(`${this.#data.title}, continued`))
      this.#rows.at(-2).node.after(this.#rows.at(-1).node)
    }
    for (const row of this.#rows) row.use(sheet)
    this.#listMembers()
    this.#known = null
  }

  show(nowMs, selected) {
    for (const [i, row] of this.#rows.entries()) {
      const frame = this.sheet.frame(nowMs, i)
      row.show(frame)
      if (i === 0 || frame.nowX >= 0) this.present = row.node
    }
    this.#showScore(nowMs)
    this.#showKnowledge(nowMs, selected)
  }

  #listMembers() {
    for (const lane of lanesOf(this.#data.marks).slice(this.#members.length)) this.#members.add(new Option(lane, lane))
  }

  #showKnowledge(nowMs, selected) {
    const known = this.#data.marks.findLast(
      ({ kind, lane, atMs }) => kind === 'knowledge' && lane === selected && atMs <= nowMs,
    )
    if (known === this.#known) return
    this.#known = known
    if (this.#members.value !== selected) this.#members.value = selected
    for (const name of this.node.querySelectorAll('.name'))
      name.classList.toggle('selected', name.textContent === selected)
    this.#listFacts(this.#factsOf(known))
  }

  /** @param {{ facts: { topic?: string, label: string, value: string }[] } | undefined} known */
  #factsOf(known) {
    const facts = known?.facts.length > 0 ? known.facts : NO_FACTS
    return facts.filter(({ topic }) => topic === undefined || this.#focus.includes(topic))
  }

  /** @param {{ label: string, value: string }[]} facts */
  #listFacts(facts) {
    const items = facts.map(({ label, value }) =>
      element('div', {}, element('dt', {}, label), element('dd', {}, value || '–')),
    )
    this.#facts.replaceChildren(...items)
  }

  #showScore(nowMs) {
    const score = this.#data.marks.findLast(({ kind, atMs }) => kind === 'score' && atMs <= nowMs)
    if (score === this.#score) return
    this.#score = score
    this.#listCounters(score.counters)
  }

  /** @param {{ label: string, value: string }[]} counters */
  #listCounters(counters) {
    const items = counters.map(({ label, value }) => element('li', {}, `${label} `, element('b', {}, value)))
    this.#counters.replaceChildren(...items)
  }
}
