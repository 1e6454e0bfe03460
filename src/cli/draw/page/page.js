import { LIMITS } from './drawing.js'
import { BoardLink } from './link.js'
import { Paper } from './paper.js'
import { PeopleList } from './people-list.js'

const find = id => document.getElementById(id)
const [stage, tools, status, nameField] = ['stage', 'tools', 'status', 'name'].map(find)

/** A second finger within this time starts a pinch, and cancels the stroke of the first. */
const PINCH_MS = 300
/** Points that are closer together, in CSS pixels, are left out. */
const STEP = 1.5
/** A notice with more names would cover the paper. */
const NAMES_MAX = 3

const PORT = location.port || 80
/** What the page says in each state of its connection that is not in order. */
const TROUBLES = {
  closed: `Start tutti draw again. If it takes another port, add --http-port ${PORT}.`,
  silent: 'tutti draw does not answer. It may be suspended, or the network may be down.',
  full: 'This tutti draw has too many open pages. Close one of them.',
  'other group': `Port ${PORT} now serves another group. Start tutti draw there for this group again.`,
}

const paper = new Paper(stage, () => paint())
const people = new PeopleList(find('others'))
const link = new BoardLink(localStorage.getItem('name') ?? '', () => {
  // A tab in the background gets no frames, but its title is visible.
  showStatus()
  renew()
})

/** The members whose people are in the list. */
let listed = null

/** The stroke that this person draws now. */
let stroke = null
/** The last event of each pointer, by its id. */
const fingers = new Map()
let isDue = false

/** Paints once in the next frame. */
function renew() {
  if (isDue) return
  isDue = true
  requestAnimationFrame(() => {
    isDue = false
    paint()
  })
}

function paint() {
  const [finished, pending] = link.strokes
  const names = new Map(link.members.flatMap(({ people }) => people.map(({ id, name }) => [id, name])))
  const live = [...link.live.values()].map(each => ({ ...each, name: names.get(each.by) }))
  paper.paint(finished, [...pending, ...live, ...(stroke ? [stroke] : [])])
  find('undo').disabled = lastOwn() === undefined
  find('clear').disabled = finished.length + pending.length === 0
  if (link.members !== listed) showPeople(names)
}

function showPeople(names) {
  listed = link.members
  find('group').textContent = link.group || 'Whiteboard'
  const others = link.members.flatMap(({ name, people }) => {
    if (people.length === 0) return [{ name, isAway: true }]
    return people.filter(({ id }) => id !== link.id).map(({ name }) => ({ name }))
  })
  people.show(others)
  if (document.activeElement !== nameField) nameField.value = names.get(link.id) ?? link.name
}

function showStatus() {
  const trouble = TROUBLES[link.state]
  const waiting = link.waiting && `Waiting for ${namesOf(link.waiting)}.`
  const problem = trouble ? `Not connected. ${trouble}` : waiting
  const text = problem ? `${problem}${link.hasPending ? ' Your changes are kept in this tab.' : ''}` : ''
  // A screen reader would repeat the text.
  if (status.textContent !== text) status.textContent = text
  document.title = `${trouble ? 'Not connected: ' : ''}${link.group || 'Whiteboard'}`
  document.body.classList.toggle('disconnected', trouble !== undefined)
}

function namesOf(names) {
  if (names.length > NAMES_MAX) return `${names.length} members`
  return names.join(', ') || 'the others'
}

/** The last stroke of this person. */
const lastOwn = () => link.strokes.flat().findLast(({ by }) => by === link.id)

const chosen = name => Number(new FormData(tools).get(name))

function begin(event) {
  const { x, y, isInside } = paper.pointAt(event)
  if (!isInside) return
  // The line is as wide on the screen as without the zoom.
  const width = Math.ceil(chosen('width') / paper.zoom)
  stroke = { colour: chosen('colour'), width, points: [x, y], shown: 0, begunAt: event.timeStamp }
  link.show(stroke)
}

function extend(event) {
  const step = STEP * paper.unitsPerPixel
  // One event may hold several positions, but some browsers expose them only over HTTPS.
  const parts = event.getCoalescedEvents?.() ?? []
  for (const each of parts.length > 0 ? parts : [event]) {
    const { x, y } = paper.pointAt(each)
    const { points } = stroke
    if (Math.hypot(x - points.at(-2), y - points.at(-1)) < step) continue
    points.push(x, y)
    if (points.length < 2 * LIMITS.pointsOfStroke) continue
    // A very long stroke continues as another one.
    finish()
    stroke = { ...stroke, points: [x, y], shown: 0 }
  }
  link.show(stroke)
}

/** Removes the stroke in progress, here and for the others. */
function giveUp() {
  if (!stroke) return
  stroke.points.length = 0
  link.show(stroke)
  stroke = null
}

function finish() {
  const { colour, width, points } = stroke
  link.change({ colour, width, points })
}

stage.addEventListener('pointerdown', event => {
  // The tap only closes the list.
  if (people.isOpen) return
  const { pointerType, button, timeStamp } = event
  const [first] = fingers.values()
  // A pen takes priority over a hand that rests on the screen.
  if (pointerType === 'pen' && first?.pointerType === 'touch') {
    giveUp()
    fingers.clear()
  } else if (button !== 0 || (first && (first.pointerType !== 'touch' || pointerType !== 'touch'))) return
  stage.setPointerCapture(event.pointerId)
  fingers.set(event.pointerId, event)
  if (fingers.size === 1) begin(event)
  else if (stroke && timeStamp - stroke.begunAt < PINCH_MS) giveUp()
  renew()
})

stage.addEventListener('pointermove', event => {
  const before = fingers.get(event.pointerId)
  if (!before) return
  if (stroke) {
    if (fingers.keys().next().value === event.pointerId) extend(event)
  } else if (fingers.size === 2) pinch(before, event)
  fingers.set(event.pointerId, event)
  renew()
})

/** Handles the move of one of two fingers, so that the paper stays under both. */
function pinch(before, after) {
  const other = [...fingers.values()].find(({ pointerId }) => pointerId !== after.pointerId)
  const distance = finger => Math.hypot(finger.clientX - other.clientX, finger.clientY - other.clientY)
  const middle = { clientX: (before.clientX + other.clientX) / 2, clientY: (before.clientY + other.clientY) / 2 }
  const [dx, dy] = [after.clientX - before.clientX, after.clientY - before.clientY]
  paper.move(dx / 2, dy / 2, distance(after) / Math.max(distance(before), 1), middle)
}

for (const end of ['pointerup', 'pointercancel']) {
  stage.addEventListener(end, event => {
    const isDrawing = stroke && fingers.keys().next().value === event.pointerId
    fingers.delete(event.pointerId)
    if (!isDrawing) return
    finish()
    stroke = null
    renew()
  })
}

stage.addEventListener(
  'wheel',
  event => {
    event.preventDefault()
    if (event.ctrlKey) paper.move(0, 0, Math.exp(-event.deltaY / 100), event)
    else paper.move(-event.deltaX, -event.deltaY, 1, event)
    renew()
  },
  { passive: false },
)

function undo() {
  const last = lastOwn()
  if (last && !stroke) link.change({ undo: last.n })
}

find('undo').addEventListener('click', undo)
addEventListener('keydown', event => {
  if (event.target === nameField || event.key !== 'z' || !(event.ctrlKey || event.metaKey)) return
  event.preventDefault()
  undo()
})

const confirm = find('confirm')
find('clear').addEventListener('click', () => confirm.showModal())
confirm.addEventListener('close', () => {
  if (confirm.returnValue === 'clear') link.clear()
  confirm.returnValue = ''
})

nameField.addEventListener('change', () => {
  localStorage.setItem('name', nameField.value.trim())
  link.rename(nameField.value.trim())
  nameField.blur()
})
nameField.addEventListener('keydown', ({ key }) => {
  if (key === 'Enter') nameField.blur()
})
