/** Opens the run that the URL names, moves it on with each frame, and connects the controls. */
import { fragmentOf, readAddress } from './address.js'
import { byId, element, setText } from './dom.js'
import { FaultControls } from './faults.js'
import { RunPlayer } from './player.js'
import { call, openChapter, PlaygroundRun } from './runs.js'

/** The longest time that one frame advances, so that the diagram does not jump after the tab was hidden. */
const FRAME_MS_MAX = 250
const SEEDS = 10_000

const { captions, rules } = await call('contents').catch(error => {
  fail(error)
  throw error
})
const faults = new FaultControls(rules, act)
let address
let player
let isPlaying = false
/** Whether a step forward is waiting for the playground's next event. */
let isStepping = false

async function open() {
  const opened = readAddress()
  address = opened
  player = undefined
  const caption = captions.find(({ name }) => name === address.chapter)
  showCaption(caption)
  report(undefined)
  showLoading()
  try {
    if (caption === undefined) throw new Error(`there is no chapter named ${address.chapter}`)
    const run =
      caption === captions[0] ? await PlaygroundRun.open(address, rules, report) : await openChapter(caption, address)
    if (address === opened) start(run, caption)
  } catch (error) {
    if (address === opened) fail(error)
  }
}

/** Removes the previous run. While the panels are busy, the style sheet shows a notice in their place. */
function showLoading() {
  for (const id of ['panels', 'legend', 'clock', 'event']) byId(id).replaceChildren()
  byId('faults').hidden = true
  byId('position').value = 0
  byId('panels').ariaBusy = true
}

function fail(error) {
  byId('panels').ariaBusy = false
  report(error)
}

function showCaption(caption) {
  for (const [i, link] of [...byId('chapters').children].entries()) {
    link.href = fragmentOf({ chapter: captions[i].name, seed: address.seed })
    link.ariaCurrent = captions[i] === caption ? 'page' : null
  }
  document.title = `tutti: ${caption?.title ?? 'the protocols at work'}`
  setText(byId('title'), caption?.title ?? 'The protocols at work')
  setText(byId('text'), caption?.text ?? '')
  byId('seed').value = address.seed
}

function start(run, caption) {
  byId('panels').ariaBusy = false
  player = new RunPlayer(run, caption)
  byId('faults').hidden = !player.isEndless
  faults.reset()
  if (player.isEndless) faults.show(run)
  const isStill = matchMedia('(prefers-reduced-motion: reduce)').matches
  if (isStill) player.seek(run.to)
  player.lay()
  play(!isStill)
}

function report(error) {
  byId('problem').hidden = error === undefined
  setText(byId('problem'), error === undefined ? '' : `Problem: ${error.message}.`)
}

function play(plays) {
  isPlaying = plays
  isStepping = false
  byId('play').ariaLabel = plays ? 'Pause' : 'Play'
  // During playback, events come too fast for a screen reader.
  byId('event').ariaLive = plays ? 'off' : 'polite'
}

function toggle() {
  if (player?.isOver) replay()
  else play(!isPlaying)
}

function replay() {
  if (player === undefined || player.isEndless) return open()
  player.seek(0)
  play(true)
}

function step(direction) {
  play(false)
  isStepping = player?.step(direction) === false && direction > 0
}

function seek(position) {
  play(false)
  player.seek(position)
}

function act(verb, value) {
  if (!player?.isEndless || player.run.isComplete) return
  report(undefined)
  player.run.act(verb, value)
  faults.show(player.run)
  if (!isPlaying) player.seek(player.run.to)
  play(true)
}

function supply(supplied) {
  const { run } = supplied
  const done = marks => {
    if (player !== supplied) return
    faults.show(run)
    if (marks !== undefined) player.add(marks)
    const fragment = fragmentOf({ ...address, acts: run.acts })
    if (fragment !== fragmentOf(readAddress()) && isCurrent()) history.replaceState(null, '', fragment)
    if (isStepping) step(1)
  }
  const before = location.hash
  // The URL may already name another run, whose 'hashchange' event has not fired yet.
  const isCurrent = () => location.hash === before && readAddress().chapter === address.chapter
  run.supply(player.position, Number(byId('speed').value))?.then(done, error => {
    if (player === supplied) report(error)
    done()
  })
}

let lastMs = 0
function animate(nowMs) {
  requestAnimationFrame(animate)
  const seconds = Math.min(FRAME_MS_MAX, nowMs - lastMs) / 1_000
  lastMs = nowMs
  if (player === undefined) return
  if (isPlaying) player.seek(player.position + seconds * player.run.rate * Number(byId('speed').value))
  if (isPlaying && player.isOver) play(false)
  if (player.isEndless) supply(player)
  player.show()
  player.follow(isPlaying)
}

function useSeed(seed) {
  const fragment = fragmentOf({ ...address, seed, acts: [] })
  if (fragment === location.hash) open()
  else location.hash = fragment
}

function changeSpeed(by) {
  const speed = byId('speed')
  speed.selectedIndex = Math.max(0, Math.min(speed.length - 1, speed.selectedIndex + by))
}

const KEYS = {
  ' ': toggle,
  ArrowRight: () => step(1),
  ArrowLeft: () => step(-1),
  Home: () => player && seek(0),
  End: () => player && seek(Infinity),
  r: replay,
  '+': () => changeSpeed(1),
  '-': () => changeSpeed(-1),
  ...Object.fromEntries(captions.map((_, i) => [i, () => byId('chapters').children[i].click()])),
}

/** The control that the user has last clicked or touched, unless the keyboard has moved the focus since. */
let clicked

/** Whether the focused control needs the key itself. */
function isTaken({ key, target }) {
  if (target.matches('input:not([type])')) return true
  if (target.matches('[type=range]')) return key.length > 1
  // A click leaves the focus behind, but only somebody who has come by keyboard means to work the control with keys.
  if (target === clicked) return false
  return key === ' ' ? target.matches('button, select, [type=checkbox]') : key.length > 1 && target.matches('select')
}

function onKey(event) {
  const { key, ctrlKey, metaKey, altKey } = event
  if (key === 'Tab') clicked = undefined
  if (isTaken(event) || ctrlKey || metaKey || altKey || !Object.hasOwn(KEYS, key)) return
  event.preventDefault()
  KEYS[key]()
}

/** Dragging the diagram moves through time. */
function onDrag({ target, buttons, movementX }) {
  if (buttons === 1 && movementX !== 0 && player !== undefined && target.closest('.diagram'))
    seek(player.position - movementX / player.scale)
}

byId('chapters').append(...captions.map(({ tab }, i) => element('a', {}, i === 0 ? tab : `${i} ${tab}`)))
byId('play').addEventListener('click', toggle)
byId('replay').addEventListener('click', replay)
byId('step').addEventListener('click', () => step(1))
byId('back').addEventListener('click', () => step(-1))
byId('status').addEventListener('change', () => player?.lay())
byId('shuffle').addEventListener('click', () => useSeed(1 + Math.floor(Math.random() * SEEDS)))
byId('seeds').addEventListener('submit', event => {
  event.preventDefault()
  // The field would take the digits that choose a chapter.
  byId('seed').blur()
  useSeed(byId('seed').value.trim())
})
byId('position').addEventListener('input', ({ target: { value, max } }) => {
  if (player !== undefined) seek(player.run.from + ((player.run.to - player.run.from) * value) / max)
})
byId('panels').addEventListener('pointermove', onDrag)
addEventListener('pointerdown', ({ target }) => {
  clicked = target.closest('button, select, input') ?? target.closest('label')?.control
})
addEventListener('keydown', onKey)
addEventListener('hashchange', open)
new ResizeObserver(() => requestAnimationFrame(() => player?.lay())).observe(byId('panels'))
requestAnimationFrame(animate)
await open()
