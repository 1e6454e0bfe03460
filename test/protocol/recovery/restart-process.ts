import { LiveMember } from './restart-live.js'
import {
  compareViews,
  isQuorum,
  type PersistentState,
  processOf,
  standingOf,
  type View,
  type Vote,
} from './restart-log.js'

interface Answer extends PersistentState {
  readonly process: Process
  readonly life: number
}

/** A ballot among processes in restart mode. */
interface Election {
  readonly number: number
  readonly answers: Map<number, Answer>
  readonly votes: Set<number>
  founder: View | null
}

/** One process with its log. It lives in a view, or it is in restart mode. Each life begins with a crash or with the end of a live view. */
export class Process extends LiveMember {
  #election: Election | null = null

  protected override begin(): void {
    super.begin()
    this.#election = null
  }

  override enter(view: View, history: readonly number[]): void {
    this.#election = null
    super.enter(view, history)
  }

  get #isRestarting(): boolean {
    return this.view === null && this.disk.some(({ type }) => type === 'view')
  }

  /** A live member without a quorum that hears a process in restart mode enters that mode, too. */
  hail(other: Process): void {
    if (this.view !== null || other === this) return
    this.world.post(this, other, () => {
      if (other.view !== null && !this.world.believesInQuorum(other.view)) other.retire()
    })
  }

  elect(): void {
    if (!this.#isRestarting) return
    const number = this.newBallot()
    this.#election = { number, answers: new Map(), votes: new Set(), founder: null }
    this.world.toAll(this, other => other.#answer(number, this))
  }

  #answer(number: number, proposer: Process): void {
    if (!this.#isRestarting || number <= standingOf(this.disk).promised) return
    const { life } = this
    this.append({ type: 'promise', ballot: number, life })
    this.afterSync(() => {
      if (!this.#isRestarting) return
      const answer = { ...standingOf(this.disk), process: this, life }
      this.world.post(this, proposer, () => proposer.#answered(number, answer))
    })
  }

  #answered(number: number, answer: Answer): void {
    const election = this.#election
    if (election?.number !== number || election.founder !== null) return
    election.answers.set(answer.process.name, answer)
    const answers = [...election.answers.values()]
    const newest = answers.map(({ view }) => view!).reduce((a, b) => (compareViews(b, a) > 0 ? b : a))
    const over = this.#viewsToAsk(newest, answers)
    const lives = new Set(answers.flatMap(({ lives }) => [...lives]))
    if (!over.every(view => isQuorum(view, life => lives.has(life))) || this.world.isHesitant()) return
    const candidates = answers.filter(({ view }) => view === newest)
    const isLongest = !this.world.isBroken('any-founder')
    const best = candidates.reduce((a, b) => (isLongest && b.history.length > a.history.length ? b : a))
    const founder = this.world.founderView(number, best.life, Math.max(...over.map(({ id }) => id)) + 1, over)
    election.founder = founder
    this.world.say(
      `${this.name} proposes founder ${processOf(best.life)} as ${founder.id} over ${over.map(v => v.id)} in ballot ${number}`,
    )
    this.world.toAll(this, other => other.#accept(number, founder, this))
  }

  /**
   * The newest view, the view voted for in the highest ballot after it, and the views that had to agree to that one.
   */
  #viewsToAsk(newest: View, answers: Answer[]): View[] {
    const isOld = this.world.isBroken('votes-of-newest')
    const votes = answers
      .filter(({ view }) => !isOld || view === newest)
      .flatMap(answer => answer.votes)
      .filter(({ view }) => compareViews(view, newest) > 0)
    if (votes.length === 0 || this.world.isBroken('next-ignored')) return [newest]
    const isMixed = this.world.isBroken('mixed-ballots')
    const order = (a: Vote, b: Vote) => (isMixed ? 0 : compareViews(a.view, b.view)) || a.ballot - b.ballot
    const { view } = votes.reduce((a, b) => (order(b, a) > 0 ? b : a))
    const earlier = this.world.isBroken('forgets-views')
      ? []
      : view.over.filter(other => compareViews(other, newest) > 0)
    return [newest, view, ...earlier]
  }

  #accept(number: number, founder: View, proposer: Process): void {
    if (!this.#isRestarting || number < standingOf(this.disk).promised) return
    this.append({ type: 'vote', ballot: number, view: founder })
    this.afterSync(() => this.world.post(this, proposer, () => proposer.#acceptedBy(number, this.name)))
  }

  #acceptedBy(number: number, name: number): void {
    const election = this.#election
    if (election?.number !== number || election.founder === null) return
    const { founder, answers, votes } = election
    votes.add(name)
    const lives = new Set(
      [...answers.values()].flatMap(({ process, lives }) => (votes.has(process.name) ? [...lives] : [])),
    )
    if (!founder.over.every(view => isQuorum(view, life => lives.has(life)))) return
    this.world.toAll(this, other => other.#found(number, founder))
  }

  #found(number: number, founder: View): void {
    if (this.view !== null || founder.members[0] !== this.life) return
    const { promised, history } = standingOf(this.disk)
    if (promised > number && !this.world.isBroken('founds-late')) return
    founder.base = history
    this.enter(founder, history)
    if (!this.world.isBroken('founder-unsynced')) this.sync()
  }
}
