import { Connection } from './connection.js'
import { apply, emptyDrawing, LIMITS, merge } from './drawing.js'

const RETRY_MS = 1_000

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms))

/**
 * Connects the page with the command: receives the drawing, and sends the changes of this page until they are part of
 * it.
 */
export class BoardLink {
  /** Identifies this page in the drawing, even after a reload. */
  id
  name
  /** The drawing that the members have. */
  drawing = emptyDrawing()
  /** The strokes that others are still drawing, by page and number. */
  live = new Map()
  /** The members, with the people at each. */
  members = []
  group
  /** The names of the members that changes are waiting for, or null if nothing waits. */
  waiting = null
  /** Changes that are not part of the drawing yet: those of an update, or `{ seen }`, which clears the drawing. */
  #pending
  /** Number of the last change before the pending ones. */
  #done
  /** Strokes from before `#renew` that this page removes whenever a merge brings them back, as `{ by, n }`. */
  #withdrawn
  #isSending = false
  #connection
  #changed

  /** @param changed  called after each change of the fields */
  constructor(name, changed) {
    // The item is removed while the page is shown, so that a duplicate of this tab gets its own id.
    const kept = JSON.parse(sessionStorage.getItem('page') ?? '{}')
    addEventListener('pageshow', () => sessionStorage.removeItem('page'))
    addEventListener('pagehide', () => {
      const { id, group } = this
      const page = { id, group, done: this.#done, pending: this.#pending, withdrawn: this.#withdrawn }
      sessionStorage.setItem('page', JSON.stringify(page))
    })
    this.id = kept.id ?? newId()
    this.group = kept.group ?? ''
    this.#done = kept.done ?? 0
    this.#pending = kept.pending ?? []
    this.#withdrawn = kept.withdrawn ?? []
    this.name = name
    this.#changed = changed
    this.#connection = new Connection({
      // The command may have been restarted with another group, which must not get the changes meant for this one.
      greeting: () => ({ id: this.id, name: this.name, group: this.hasPending ? this.group : '' }),
      receive: news => this.#receive(news),
      changed: () => {
        // This page will not learn how those strokes end.
        if (this.state !== 'open') this.live.clear()
        this.#send()
        changed()
      },
    })
  }

  /** See `Connection.state`. */
  get state() {
    return this.#connection.state
  }

  get hasPending() {
    return this.#pending.length > 0
  }

  /** Number of the next change. */
  get next() {
    return this.#done + this.#pending.length + 1
  }

  /** The drawing with the pending changes, as `[strokes of the drawing, strokes that are not part of it yet]`. */
  get strokes() {
    if (this.#pending.length === 0) return [this.drawing.strokes, []]
    const { strokes, numbers } = this.drawing
    const preview = { strokes: [...strokes], numbers: new Map(numbers).set(this.id, this.#done) }
    for (const [i, change] of this.#pending.entries()) {
      const n = this.#done + i + 1
      if (change.seen) merge(preview, emptyDrawing([...change.seen, [this.id, n]]))
      else apply(preview, { by: this.id, first: n, changes: [change] })
    }
    const isPending = ({ by, n }) => by === this.id && n > this.#done
    const at = preview.strokes.findIndex(isPending)
    return at < 0 ? [preview.strokes, []] : [preview.strokes.slice(0, at), preview.strokes.slice(at)]
  }

  rename(name) {
    this.name = name
    this.#connection.restart()
  }

  change(change) {
    this.#pending.push(change)
    this.#changed()
    this.#send()
  }

  /** Removes the strokes that this page shows now. */
  clear() {
    this.change({ seen: [...new Map(this.drawing.numbers).set(this.id, this.next)] })
  }

  /** Shows the others what has changed in a stroke that is being drawn. */
  show(stroke) {
    const { colour, width, points, shown } = stroke
    if (shown === points.length) return
    // An abandoned stroke has no points.
    const at = points.length === 0 ? 0 : shown
    const live = { by: this.id, n: this.next, at, colour, width, points: points.slice(at) }
    if (this.#connection.tell({ live })) stroke.shown = points.length
  }

  #receive(news) {
    if (news.live) this.#grow(news.live)
    if (news.update) apply(this.drawing, news.update)
    if (news.drawing) this.drawing = { strokes: news.drawing.strokes, numbers: new Map(news.drawing.numbers) }
    if (news.drawing || news.update) this.#settle()
    if ('waiting' in news) this.waiting = news.waiting
    if (!news.members) return
    if (this.group && this.group !== news.group) {
      // The user has made a change since the greeting. The command refuses the next greeting.
      if (this.hasPending) return this.#connection.restart()
      this.#withdrawn = []
    }
    this.group = news.group
    this.members = news.members
    const people = new Set(this.members.flatMap(({ people }) => people.map(({ id }) => id)))
    for (const [key, { by }] of this.live) if (!people.has(by)) this.live.delete(key)
  }

  /** Extends a stroke that another person is drawing. */
  #grow({ at, points, ...line }) {
    const { by, n } = line
    if (by === this.id || n <= (this.drawing.numbers.get(by) ?? 0)) return
    const key = `${by} ${n}`
    const before = at === 0 ? [] : (this.live.get(key)?.points ?? [])
    this.live.set(key, { ...line, points: [...before, ...points] })
  }

  /** Drops what has become part of the drawing. */
  #settle() {
    const { numbers } = this.drawing
    for (const [key, { by, n }] of this.live) if (n <= (numbers.get(by) ?? 0)) this.live.delete(key)
    const done = Math.max(this.#done, numbers.get(this.id) ?? 0)
    this.#pending.splice(0, done - this.#done)
    this.#done = done
  }

  /**
   * Continues as a new page, because the drawing lacks earlier changes of this one. The members that had them have
   * ended, or are cut off. Those that are cut off may also have some of the pending strokes, under the old id.
   */
  #renew() {
    const [by, done] = [this.id, this.#done]
    const pending = []
    /** The new number of each pending stroke, by its old one. */
    const renumbered = new Map()
    for (const [i, change] of this.#pending.entries()) {
      const n = done + i + 1
      if (change.seen) pending.push(change)
      else if (change.points) {
        renumbered.set(n, pending.push(change))
        this.#withdrawn.push({ by, n })
      } else if (renumbered.has(change.undo)) pending.push({ undo: renumbered.get(change.undo) })
      else this.#withdrawn.push({ by, n: change.undo })
    }
    this.id = newId()
    this.#done = 0
    this.#pending = pending
    this.#connection.restart()
  }

  async #send() {
    if (this.#isSending) return
    this.#isSending = true
    for (let request = this.#request; request && this.#connection.isOpen; request = this.#request) {
      const answer = await this.#connection.ask(request)
      if (answer === 'gap' && request.update.by === this.id) this.#renew()
      else if (answer !== 'done') await sleep(RETRY_MS)
    }
    this.#isSending = false
  }

  /** What the command should do next, if anything. */
  get #request() {
    const first = this.#done + 1
    const clearAt = this.#pending.findIndex(({ seen }) => seen)
    if (clearAt === 0) return { clear: [...this.#pending[0].seen, [this.id, first]] }
    const changes = this.#pending.slice(0, clearAt < 0 ? undefined : clearAt).slice(0, LIMITS.changes)
    if (changes.length > 0) return { update: { by: this.id, first, changes } }
    const { strokes, numbers } = this.drawing
    const back = this.#withdrawn.find(({ by, n }) => strokes.some(stroke => stroke.n === n && stroke.by === by))
    return back && { update: { by: back.by, first: numbers.get(back.by) + 1, changes: [{ undo: back.n }] } }
  }
}

const newId = () =>
  Array.from(crypto.getRandomValues(new Uint8Array(8)), byte => byte.toString(16).padStart(2, '0')).join('')
