import { type Entry, isQuorum, PROCESSES_MAX, processOf, standingOf, type View, type Vote } from './restart-log.js'
import type { World } from './restart-model.js'

/** A ballot for the next view of a live view. */
interface Ballot {
  readonly number: number
  readonly promises: Map<number, { held: number; accepted: Vote | null }>
  readonly votes: Set<number>
  view: View | null
}

/** The part of a process that lives in a view: messages, reports and the decision about the next view. */
export class LiveMember {
  readonly disk: Entry[] = []
  synced = 0
  isUp = false
  life = 0
  /** The view that this process lives in. Without one, it is in restart mode. */
  view: View | null = null
  /** The view that has admitted this process, while its history is still missing. */
  entering: View | null = null
  /** The highest ballot that this process has heard of. */
  highest = 0
  isWedged = false
  readonly joiners = new Set<number>()
  /** By life: how many messages its synced log contains. */
  readonly reports = new Map<number, number>()
  /** The view that a faulty process still votes in. */
  shadow: View | null = null
  #history: number[] = []
  #due: { at: number; life: number; then: () => void }[] = []
  #promised = 0
  #accepted: Vote | null = null
  #ballot: Ballot | null = null

  constructor(
    readonly name: number,
    readonly world: World,
  ) {}

  // ---- the disk

  append(entry: Entry): void {
    this.disk.push(entry)
  }

  /** Calls `then` once all records so far are synced, unless this life has ended by then. */
  afterSync(then: () => void): void {
    this.#due.push({ at: this.disk.length, life: this.life, then })
  }

  sync(): void {
    this.synced = this.disk.length
    const due = this.#due
    this.#due = []
    for (const { life, then } of due) if (life === this.life) then()
  }

  crash(): void {
    this.disk.length = this.synced + this.world.random.below(this.disk.length - this.synced + 1)
    this.synced = this.disk.length
    this.isUp = false
    this.shadow = null
    this.begin()
  }

  restart(): void {
    this.isUp = true
    this.highest = standingOf(this.disk).promised
    this.begin()
  }

  /** Leaves the live view for good. */
  retire(): void {
    this.world.say(`${this.name} retires from its view`)
    if (this.world.isBroken('votes-on')) this.shadow = this.view
    this.begin()
  }

  protected begin(): void {
    this.life = this.world.newLife(this.name)
    this.view = null
    this.entering = null
    this.#due = []
    this.#clear()
  }

  #clear(): void {
    this.isWedged = false
    this.joiners.clear()
    this.reports.clear()
    this.#promised = 0
    this.#accepted = null
    this.#ballot = null
  }

  enter(view: View, history: readonly number[]): void {
    const known = standingOf(this.disk).history
    const same = history.findIndex((id, index) => known[index] !== id)
    if (same >= 0)
      for (let index = same; index < history.length; index++)
        this.append({ type: 'message', index, id: history[index] })
    this.append({ type: 'view', view, life: this.life, index: history.length })
    this.#history = [...history]
    this.view = view
    this.entering = null
    this.#clear()
    if (!view.held.has(this.life)) view.held.set(this.life, 0)
    this.world.judge.entered(view, history)
    this.world.say(
      `${this.name} enters ${view.id} [${view.members.map(processOf)}] voters [${view.voters.map(processOf)}] with [${history}]`,
    )
  }

  // ---- messages of a live view

  /** The most senior member gives messages their order. */
  order(): void {
    const { view, life } = this
    if (view === null || this.isWedged || view.members[0] !== life || view.held.get(life) !== view.sequence.length)
      return
    view.sequence.push(this.world.newMessage())
    view.held.set(life, view.sequence.length)
  }

  receive(): void {
    const view = this.view ?? this.entering
    const held = view?.held.get(this.life) ?? 0
    if (view !== null && !this.isWedged && held < view.sequence.length)
      view.held.set(
        this.life,
        view.sequence.length -
          (this.world.random.chance(0.8) ? 0 : this.world.random.below(view.sequence.length - held)),
      )
  }

  /** Delivers the messages that every member holds. */
  deliver(): void {
    const { view } = this
    if (view === null || this.isWedged) return
    const safe = Math.min(...view.members.map(life => view.held.get(life) ?? 0))
    this.#deliverUpTo(view, safe)
  }

  #deliverUpTo(view: View, count: number): void {
    for (let index = this.#history.length; index < view.base.length + count; index++) {
      const id = view.sequence[index - view.base.length]
      this.append({ type: 'message', index, id })
      this.#history.push(id)
    }
  }

  /** Reports the synced part of the log, if it contains the current view. */
  report(): void {
    const { view, life } = this
    if (view === null) return
    const synced = standingOf(this.disk.slice(0, this.synced))
    if (synced.view !== view && !this.world.isBroken('confirm-without-view')) return
    const count = synced.history.length
    this.world.toAll(this, other => {
      if (other.view !== view) return
      other.reports.set(life, Math.max(count, other.reports.get(life) ?? 0))
      const counts = [...other.reports.values()].sort((a, b) => b - a)
      const durable = counts.find(least => isQuorum(view, voter => (other.reports.get(voter) ?? -1) >= least)) ?? 0
      this.world.judge.confirmed(view, durable)
    })
  }

  // ---- the next view of a live view

  propose(): void {
    const { view } = this
    if (view === null || !view.voters.includes(this.life)) return
    const number = this.newBallot()
    this.#ballot = { number, promises: new Map(), votes: new Set(), view: null }
    this.world.toAll(this, other => other.#promise(view, number, this))
  }

  protected newBallot(): number {
    this.highest = (Math.floor(this.highest / PROCESSES_MAX) + 1) * PROCESSES_MAX + this.name
    return this.highest
  }

  #promise(view: View, number: number, proposer: LiveMember): void {
    if ((this.view ?? this.shadow) !== view || number <= this.#promised) return
    this.#promised = number
    this.isWedged = true
    const life = this.#lifeIn(view)
    const promise = { held: view.held.get(life) ?? 0, accepted: this.#accepted }
    this.world.post(this, proposer, () => proposer.#promisedBy(view, number, life, promise))
  }

  #lifeIn(view: View): number {
    return this.shadow === view ? view.members.find(life => processOf(life) === this.name)! : this.life
  }

  #promisedBy(view: View, number: number, life: number, promise: { held: number; accepted: Vote | null }): void {
    const ballot = this.#ballot
    if (this.view !== view || ballot?.number !== number || ballot.view !== null) return
    const { promises } = ballot
    promises.set(life, promise)
    if (!isQuorum(view, voter => promises.has(voter)) || this.world.isAwaited(view, promises)) return
    let last: Vote | null = null
    for (const { accepted } of promises.values()) if (accepted && accepted.ballot > (last?.ballot ?? 0)) last = accepted
    const next = last?.view ?? this.#nextOf(view, promises)
    ballot.view = next
    this.world.toAll(this, other => other.#vote(view, number, next, this))
  }

  /** The members that have promised go on. Joiners enter without a vote, and get one once their log is synced. */
  #nextOf(view: View, promises: Map<number, { held: number }>): View {
    const staying = view.members.filter(life => promises.has(life))
    const names = new Set(staying.map(processOf))
    const joiners = [...this.joiners].filter(life => !names.has(processOf(life)) && names.add(processOf(life)))
    const old = staying.filter(life => view.voters.includes(life))
    const ready = staying.filter(life => !old.includes(life) && this.reports.has(life)).slice(0, old.length)
    const cut = Math.max(...[...promises.values()].map(({ held }) => held))
    return {
      id: view.id + 1,
      era: view.era,
      members: [...staying, ...joiners],
      voters: staying.filter(life => old.includes(life) || ready.includes(life)),
      root: view.root,
      after: view,
      over: [],
      base: [...view.base, ...view.sequence.slice(0, cut)],
      sequence: [],
      held: new Map(),
      next: null,
      born: 0,
    }
  }

  #vote(view: View, number: number, next: View, proposer: LiveMember): void {
    if ((this.view ?? this.shadow) !== view || number < this.#promised) return
    const life = this.#lifeIn(view)
    if (!view.voters.includes(life)) return
    this.#promised = number
    this.isWedged = true
    this.#accepted = { ballot: number, view: next }
    this.append({ type: 'vote', ballot: number, view: next })
    const send = () => this.world.post(this, proposer, () => proposer.#votedBy(view, number, life))
    if (this.world.isBroken('votes-unsynced')) send()
    else this.afterSync(send)
  }

  #votedBy(view: View, number: number, life: number): void {
    const ballot = this.#ballot
    if (this.view !== view || ballot?.number !== number || ballot.view === null) return
    ballot.votes.add(life)
    if (!isQuorum(view, voter => ballot.votes.has(voter))) return
    const next = ballot.view
    this.world.judge.decided(view, next)
    this.world.toAll(this, other => other.learn(next, null))
  }

  /** Receives a decision, and the history before it if its sender already lives in that view. */
  learn(next: View, history: readonly number[] | null): void {
    const isIn = next.members.includes(this.life)
    if (this.view !== null && this.view === next.after) {
      if (!isIn) return this.retire()
      this.#deliverUpTo(this.view, next.base.length - this.view.base.length)
      this.enter(next, this.#history)
    } else if (this.view === null && isIn && next.after !== null) {
      if (history === null) this.entering ??= next
      else this.enter(next, history)
    }
  }

  /** Sends the current view, and its history, to another process. */
  tell(other: LiveMember): void {
    const { view } = this
    if (view === null || other === this) return
    const history = this.#history.slice(0, view.base.length)
    const hasQuorum = this.world.believesInQuorum(view)
    this.world.post(this, other, () => {
      other.learn(view, history)
      if (!hasQuorum || view.members.includes(other.life)) return
      if (other.view !== null && !this.world.believesInQuorum(other.view)) other.retire()
      const { life } = other
      if (other.view === null) this.world.post(other, this, () => this.view !== null && this.joiners.add(life))
    })
  }
}
