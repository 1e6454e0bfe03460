import { byId, element, setText } from './dom.js'

/** The audience's controls. They show the latest state of the playground, which is a moment ahead of the diagram. */
export class FaultControls {
  #rules
  #act
  #isSplit = false
  #isSliding = false
  /** The button of each member. */
  #buttons = new Map()

  /** @param act  called with a verb and a value */
  constructor(rules, act) {
    this.#rules = rules
    this.#act = act
    const [loss, name] = [byId('loss'), byId('name')]
    loss.max = rules.LOSS_PERCENT_MAX
    name.maxLength = rules.NAME_CHARS_MAX
    loss.addEventListener('input', () => {
      this.#isSliding = true
      this.#showLoss()
    })
    loss.addEventListener('change', () => act('loss', loss.value))
    // The second half of a double click would undo the first, or add a member that nobody has asked for.
    const ignoreSecondClick = event => {
      if (event.detail !== 2) return
      event.preventDefault()
      event.stopPropagation()
    }
    byId('faults').addEventListener('click', ignoreSecondClick, { capture: true })
    byId('split').addEventListener('click', () => act(this.#isSplit ? 'heal' : 'split'))
    byId('add').addEventListener('submit', event => {
      event.preventDefault()
      act('add', name.value.trim() || name.placeholder)
      name.value = ''
    })
  }

  reset() {
    this.#buttons.clear()
    this.#isSliding = false
    byId('members').replaceChildren()
  }

  show({ panels: [{ marks }], pastActs, settledActs }) {
    const states = new Map(marks.filter(({ kind }) => kind === 'state').map(({ lane, state }) => [lane, state]))
    for (const [lane, state] of states) this.#showMember(lane, state === 'down' ? 'restart' : 'kill')
    this.#isSplit = (marks.findLast(({ kind }) => kind === 'split')?.above ?? null) !== null
    setText(byId('split'), this.#isSplit ? 'Heal the network' : 'Split the network')
    const { names, LOSS_PERCENT } = this.#rules
    // A member that was just added has no state yet.
    const taken = new Set([
      ...states.keys(),
      ...settledActs.flatMap(({ verb, value }) => (verb === 'add' ? value : [])),
    ])
    const isFull = taken.size >= names.length
    byId('name').placeholder = isFull ? '' : names.find(name => !taken.has(name))
    byId('name').disabled = byId('join').disabled = isFull
    const percent = pastActs.findLast(({ verb }) => verb === 'loss')?.value ?? `${LOSS_PERCENT}`
    // Leave the slider where the user has put it, until the run has caught up with that loss.
    if (byId('loss').value === percent) this.#isSliding = false
    if (!this.#isSliding) byId('loss').value = percent
    this.#showLoss()
  }

  #showLoss() {
    setText(byId('percent'), `${byId('loss').value} %`)
  }

  #showMember(lane, verb) {
    if (!this.#buttons.has(lane)) {
      const button = element('button', { type: 'button', onclick: () => this.#act(button.dataset.verb, lane) })
      this.#buttons.set(lane, byId('members').appendChild(button))
    }
    const button = this.#buttons.get(lane)
    if (button.dataset.verb === verb) return
    button.dataset.verb = verb
    button.textContent = `${verb === 'kill' ? 'Kill' : 'Restart'} ${lane}`
  }
}
