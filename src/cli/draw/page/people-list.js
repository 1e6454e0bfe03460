/** Shows the other people in a row. If they do not fit, it shows their number on a button that opens a list. */
export class PeopleList {
  #element
  #row

  constructor(element) {
    this.#element = element
    this.#row = element.querySelector('#people')
    new ResizeObserver(() => this.#fit()).observe(element)
  }

  get isOpen() {
    return this.#element.querySelector(':popover-open') !== null
  }

  /** @param others  each with a `name`, and with `isAway` if it is a member without an open page */
  show(others) {
    const sorted = others.toSorted((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }))
    for (const list of this.#element.querySelectorAll('ul')) list.replaceChildren(...sorted.map(itemOf))
    this.#element.querySelector('#count').textContent = others.length === 1 ? '1 other' : `${others.length} others`
    this.#fit()
  }

  #fit() {
    this.#element.classList.toggle('crowded', this.#row.scrollWidth > this.#row.clientWidth)
  }
}

function itemOf({ name, isAway = false }) {
  const item = document.createElement('li')
  item.textContent = name
  item.classList.toggle('away', isAway)
  if (isAway) item.title = 'has no page open'
  return item
}
