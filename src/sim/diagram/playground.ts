import { SeededRandom } from '../random.js'
import type { AudienceAct, Caption, Counter, Mark } from './marks.js'
import { NAMES } from './names.js'
import { Scene } from './scene.js'

/** Acts take effect at multiples of this time, so a run does not depend on the steps in which it is advanced. */
export const TICK_MS = 10
/** The simulator keeps a little of every process and view, so a run has an end. */
export const RUN_MS_MAX = 3_600_000
export const ACTS_MAX = 500
export const MEMBERS_MAX = NAMES.length
export const LOSS_PERCENT = 10
export const LOSS_PERCENT_MAX = 50
export const NAME_CHARS_MAX = 12
const PAUSE_MS = [35, 75] as const

export const PLAYGROUND: Caption = {
  name: 'playground',
  tab: 'Playground',
  title: 'Reliable multicast on an unreliable network',
  text:
    'The members multicast numbered messages. ' +
    'A member notices a loss from the sender’s next packet or tail probe (“my last number is n”). ' +
    'It then asks for the message with a negative acknowledgement (NACK). ' +
    'Raise the loss, kill a member or split the network, ' +
    'and watch the group agree on a new view (its list of members). ' +
    'In a group of more than eight, members suppress each other’s NACKs.',
  focus: ['data', 'hint', 'nack', 'repair', 'ballot', 'transfer'],
  selected: NAMES[0],
}

/** A group that keeps sending, and with which an audience interferes. A seed and a list of acts determine the run. */
export class Playground {
  readonly scene: Scene
  readonly #random: SeededRandom
  /** The members that have a lane, or will get one from a waiting act. */
  #names: readonly string[]
  readonly #waiting: AudienceAct[] = []
  #acts = 0
  #reachedMs = 0
  #messages = 0
  #endLoss = (): void => {}

  /** Throws a RangeError for a bad argument. */
  static async open(seed: number, members: number): Promise<Playground> {
    if (!Number.isInteger(members) || members < 1 || members > MEMBERS_MAX)
      throw new RangeError(`members must be a whole number from 1 to ${MEMBERS_MAX}`)
    const playground = new Playground(seed, NAMES.slice(0, members))
    await playground.#begin()
    return playground
  }

  private constructor(seed: number, names: readonly string[]) {
    this.scene = new Scene({ seed, score: tally() })
    this.#random = new SeededRandom(seed).fork()
    this.#names = names
  }

  /**
   * Runs up to a time, and returns the new marks. Throws a RangeError, and changes nothing, if an argument is bad.
   * @param acts  the acts between the time that the last call reached and `toMs`, in order
   */
  async advance(toMs: number, acts: readonly AudienceAct[]): Promise<Mark[]> {
    if (toMs % TICK_MS !== 0 || toMs <= this.#reachedMs || toMs > RUN_MS_MAX)
      throw new RangeError(`a run goes forward in steps of ${TICK_MS} ms, for at most ${RUN_MS_MAX / 60_000} minutes`)
    this.#admit(acts, toMs)
    const { sim, beginMs } = this.scene
    sim.trace.length = 0
    // It stops short of the tick, which belongs to the next call.
    await sim.run(beginMs + toMs - 1 - sim.nowMs)
    this.#reachedMs = toMs
    return this.scene.take()
  }

  async #begin(): Promise<void> {
    await this.scene.form(this.#names)
    await this.scene.begin()
    this.#lose(LOSS_PERCENT)
    this.#tickAt(TICK_MS)
    this.#sendAfter(TICK_MS / 2)
  }

  #admit(acts: readonly AudienceAct[], toMs: number): void {
    if (this.#acts + acts.length > ACTS_MAX) throw new RangeError(`a run has at most ${ACTS_MAX} acts; start a new one`)
    const names = [...this.#names]
    let earliestMs = this.#reachedMs
    for (const act of acts) {
      if (!(act.atMs % TICK_MS === 0 && act.atMs >= earliestMs && act.atMs < toMs))
        throw new RangeError(`acts must be in order, at multiples of ${TICK_MS} ms`)
      earliestMs = act.atMs
      check(act, names)
      if (act.verb === 'add') names.push(act.value)
    }
    this.#names = names
    this.#acts += acts.length
    this.#waiting.push(...acts)
  }

  #tickAt(atMs: number): void {
    const { sim, beginMs } = this.scene
    sim.at(beginMs + atMs, () => {
      while (this.#waiting.length > 0 && this.#waiting[0].atMs <= atMs) this.#carryOut(this.#waiting.shift()!)
      this.#tickAt(atMs + TICK_MS)
    })
  }

  #sendAfter(ms: number): void {
    const { sim, groups, lanes } = this.scene
    sim.at(sim.nowMs + ms, () => {
      const senders = [...groups.keys()].filter(lane => lanes.get(lane) === 'running')
      if (senders.length > 0 && this.scene.send(this.#random.pick(senders), `${this.#messages + 1}`)) this.#messages++
      this.#sendAfter(this.#random.between(...PAUSE_MS))
    })
  }

  #carryOut({ verb, value }: AudienceAct): void {
    const isDown = this.scene.lanes.get(value) === 'down'
    if (verb === 'loss') this.#lose(Number(value))
    else if (verb === 'add' || (verb === 'restart' && isDown)) this.#start(value)
    else if (verb === 'kill' && !isDown) this.scene.crash(value)
    else if (verb === 'split') this.#split()
    else if (verb === 'heal') this.scene.split(null)
  }

  #lose(percent: number): void {
    this.#endLoss()
    this.#endLoss = this.scene.sim.impair({ loss: percent / 100 })
  }

  #start(lane: string): void {
    this.scene.start(lane).catch(({ code }) => {
      this.scene.note(lane, code, 'bad')
      this.scene.enter(lane, 'down')
    })
  }

  /** Cuts off the largest minority, in the lowest lanes. */
  #split(): void {
    const running = [...this.scene.lanes].flatMap(([lane, state]) => (state === 'down' ? [] : lane))
    if (running.length > 1) this.scene.split(running[Math.min(running.length - 1, Math.floor(running.length / 2) + 1)])
  }
}

function check({ verb, value }: AudienceAct, names: readonly string[]): void {
  switch (verb) {
    case 'loss':
      if (/^\d+$/.test(value) && Number(value) <= LOSS_PERCENT_MAX) return
      throw new RangeError(`the loss must be a whole number from 0 to ${LOSS_PERCENT_MAX}`)
    case 'add':
      if (names.length === MEMBERS_MAX) throw new RangeError(`the playground has at most ${MEMBERS_MAX} members`)
      if (names.includes(value)) throw new RangeError(`there is a member named ${value} already`)
      if (value.trim() !== '' && [...value].length <= NAME_CHARS_MAX && !/[\p{Cc}\p{Cs}]/u.test(value)) return
      throw new RangeError(`a name has 1 to ${NAME_CHARS_MAX} printable characters`)
    case 'kill':
    case 'restart':
      if (names.includes(value)) return
      throw new RangeError(`there is no member named ${value}`)
    case 'split':
    case 'heal':
      return
    default:
      throw new RangeError(`there is no act named ${verb}`)
  }
}

/** Counts what concerns the application's messages. */
function tally(): (mark: Mark) => Counter[] {
  const counts = { Lost: 0, NACKs: 0, Suppressed: 0, Repairs: 0, Delivered: 0 }
  return mark => {
    if (mark.kind === 'delivery') counts.Delivered++
    else if (mark.kind === 'suppression') counts.Suppressed++
    else if (mark.kind === 'packet') {
      if (mark.type === 'data' || mark.type === 'repair') counts.Lost += mark.legs.filter(leg => leg.isLost).length
      if (mark.type === 'nack') counts.NACKs++
      if (mark.type === 'repair') counts.Repairs++
    }
    return Object.entries(counts).map(([label, count]) => ({ label, value: `${count}` }))
  }
}
