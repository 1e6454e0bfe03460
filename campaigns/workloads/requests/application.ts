import { abortable, NOTHING, onAbort } from '../../../src/base/async.js'
import type { TuttiError } from '../../../src/base/errors.js'
import type { Responder, TopicBus, TopicRequest } from '../../../src/recipes/bus.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { SeededRandom } from '../../../src/sim/random.js'
import type { Simulation } from '../../../src/sim/simulation.js'
import { isRefusalOfLeaver, offerAt } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import type { CallerOutcome, HandlerRun, RequestRecord } from './history.js'

/** Every process responds to the first pattern, and some to each of the others. Nobody responds to `nothing`. */
const PATTERNS = ['work.*', 'work.rare', '*.often', 'mail.>']
const TOPICS = ['work.often', 'work.often', 'work.rare', 'mail.to.ann', 'nothing']
const CALM_TIMEOUT_MS = 10_000
/** More than one responder takes at once. */
const BURST = 300
const RUNNING_MAXES = [8, undefined, undefined]
const OPEN_REQUESTS_MAXES = [256, 256, 16, Number.POSITIVE_INFINITY]

/** What a request asks of its handler. */
interface Job {
  readonly number: number
  readonly workMs: number
  readonly throws: boolean
  /** The process whose handler throws without doing the work. */
  readonly brokenAt?: string | undefined
  /** The handler stops its work when its signal is aborted. */
  readonly heedsSignal: boolean
  /** The handler makes a request of its own. */
  readonly nests: boolean
  readonly padding: string
}

/** A request that is about to be made. */
export interface PlannedRequest extends Pick<RequestRecord, 'topic' | 'timeoutMs' | 'isCalm' | 'trial'> {
  readonly job: Omit<Job, 'number'>
  /** When the caller aborts the request. */
  readonly abortAfterMs?: number | undefined
}

interface OpenResponder {
  readonly responder: Responder
  readonly running: Set<HandlerRun>
  readonly hasQueue: boolean
  /** When the application closed it. */
  closedAtMs?: number
  hasEnded?: true
}

/** What the applications of one run share. */
export interface RequestsStage {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly timeline: Timeline
  /** The requests, by number. */
  readonly requests: RequestRecord[]
}

/** Makes requests by topic, and opens and closes responders. */
export class RequestsApplication implements Application {
  readonly process: HostProcess
  readonly #stage: RequestsStage
  readonly #pending = new Set<RequestRecord>()
  readonly #responders = new Map<string, OpenResponder>()
  #bus: TopicBus | undefined
  #pausedMs = 0

  constructor(process: HostProcess, stage: RequestsStage, options: JoinOptions) {
    this.process = process
    this.#stage = stage
    this.#join(options).catch(error => stage.timeline.onFailed(process.host, error))
  }

  get unfinished(): string | undefined {
    return this.#pending.size === 0 ? undefined : `waits for ${this.#pending.size} requests`
  }

  onPaused(ms: number): void {
    this.#pausedMs += ms
  }

  onStopped(): void {
    if (!this.process.isLeaving) for (const record of this.#pending) record.outcome ??= 'crashed'
  }

  /** Makes some requests, or replaces a responder. */
  act(isCalm: boolean): void {
    const { random } = this.#stage
    if (!this.process.isActive) return
    if (random.chance(0.2)) offerAt(this.process, 'beside')
    if (this.#bus === undefined) return
    this.process.group!.internals.requestServices!.requests.checkCounters()
    const count = random.chance(0.02) ? BURST : random.pick([1, 1, 8])
    for (let i = 0; i < count; i++) void this.request(this.#planRandomly(isCalm))
    if (random.chance(0.3)) this.#replace(random.pick(PATTERNS))
  }

  /** Opens a further bus, on which this process responds to that pattern. */
  serve(name: string, pattern: string, openRequestsMax: number, runningMax?: number): TopicBus {
    const bus = this.#openBus(name, openRequestsMax)
    this.#respond(pattern, bus, runningMax)
    return bus
  }

  #openBus(name: string, openRequestsMax: number): TopicBus {
    const { process } = this
    return new process.release.TopicBus(process.group!, name, { openRequestsMax })
  }

  async #join(options: JoinOptions): Promise<void> {
    const { process } = this
    const { timeline, random } = this.#stage
    const group = await process.join(options)
    group.on('message', () => {})
    group.on('reset', () => {})
    group.on('error', error => process.isRunning && timeline.onFailed(process.host, error))
    group.on('excluded', () => timeline.count(process.host, 'exclusions'))
    group.on('merged', (_, won) => won || timeline.count(process.host, 'lost merges'))
    if (!process.isRunning || process.isLeaving) return
    this.#bus = this.#openBus('bus', random.pick(OPEN_REQUESTS_MAXES))
    for (const pattern of PATTERNS) if (pattern === PATTERNS[0] || random.chance(0.5)) this.#respondRandomly(pattern)
  }

  #replace(pattern: string): void {
    const open = this.#responders.get(pattern)
    if (open !== undefined) {
      this.#stage.timeline.count(this.process.host, 'closed responders', pattern)
      this.#responders.delete(pattern)
      void open.responder.close()
      open.closedAtMs = this.#stage.sim.nowMs
    }
    if (open === undefined || pattern === PATTERNS[0]) this.#respondRandomly(pattern)
  }

  #respondRandomly(pattern: string): void {
    const runningMax = this.#stage.random.pick(RUNNING_MAXES)
    this.#respond(pattern, this.#bus!, runningMax)
  }

  #respond(pattern: string, bus: TopicBus, runningMax: number | undefined): void {
    const handler = (job: unknown, request: TopicRequest): Promise<string> =>
      this.#handle(job as Job, request, pattern, open)
    let open: OpenResponder
    try {
      const responder = bus.respond(pattern, handler, runningMax === undefined ? {} : { runningMax })
      open = { responder, running: new Set(), hasQueue: runningMax !== undefined }
    } catch (error) {
      if (isRefusalOfLeaver(error as TuttiError, this.process)) return
      throw error
    }
    this.#responders.set(pattern, open)
    void open.responder.closed.then(() => {
      open.hasEnded = true
      for (const run of open.running) run.outlasted = true
    })
  }

  async #handle(job: Job, request: TopicRequest, pattern: string, open: OpenResponder): Promise<string> {
    const { process } = this
    const { id } = process
    const { topic, from } = request
    const { hasQueue, closedAtMs, hasEnded = false } = open
    const mayHaveQueued =
      hasQueue && this.#stage.requests[job.number].calledAtMs <= (closedAtMs ?? Number.POSITIVE_INFINITY)
    const beganLate = hasEnded || ((closedAtMs !== undefined || process.isLeaving) && !mayHaveQueued)
    const run: HandlerRun = { process: id, pattern, topic, from: from.name, beganLate, outlasted: false }
    const isBroken = job.brokenAt === id
    this.#stage.requests[job.number].runs.push(run)
    open.running.add(run)
    const signal = this.#watchSignal(request, run)
    const heeded = job.heedsSignal ? signal : undefined
    if (job.workMs > 0 && !isBroken) await abortable(process.sleep(job.workMs), heeded).catch(NOTHING)
    if (job.nests && process.isRunning) await this.request(this.#planRandomly(false, false))
    open.running.delete(run)
    const result = `${job.number} at ${id}`
    const throws = job.throws || isBroken || heeded?.aborted
    run.result = throws ? { thrown: result } : { reply: result }
    // The reply carries the stack. A real one has file paths, so the run would depend on where tutti is installed.
    if (throws) throw Object.assign(new Error('refused'), { code: result, stack: 'Error: refused' })
    return result
  }

  #watchSignal({ from, signal }: TopicRequest, run: HandlerRun): AbortSignal {
    const group = this.process.group!
    const { internals } = group
    const { stint } = internals
    onAbort(signal, () => {
      const hasCaller = group.view.members.some(({ incarnation }) => incarnation === from.incarnation)
      const hadParted = !hasCaller || internals.stint !== stint || internals.lifecycle.isClosed
      run.abort = { atMs: this.#stage.sim.nowMs, hadParted }
      this.#stage.timeline.count(this.process.host, 'aborted signals')
    })
    return signal
  }

  #planRandomly(isCalm: boolean, mayNest = !isCalm): PlannedRequest {
    const { random } = this.#stage
    return {
      job: {
        workMs: random.pick([0, 0, 2, 30, 200]),
        throws: !isCalm && random.chance(0.1),
        heedsSignal: random.chance(0.5),
        nests: mayNest && random.chance(0.1),
        padding: random.chance(0.02) ? 'x'.repeat(20_000) : '',
      },
      topic: random.pick(isCalm ? TOPICS.slice(0, 3) : TOPICS),
      timeoutMs: isCalm ? CALM_TIMEOUT_MS : random.pick([20, 300, 1_500]),
      isCalm,
      abortAfterMs: !isCalm && random.chance(0.1) ? random.pick([0.1, 5, 100]) : undefined,
    }
  }

  /** Makes a request, and records its outcome. */
  async request({ job, abortAfterMs, ...planned }: PlannedRequest, bus = this.#bus!): Promise<void> {
    const { sim, requests, timeline } = this.#stage
    const { process } = this
    const number = requests.length
    const record: RequestRecord = {
      name: `request ${number}`,
      process: process.id,
      host: process.host,
      calledAtMs: sim.nowMs,
      isAborted: false,
      isLeaving: false,
      runs: [],
      ...planned,
    }
    requests.push(record)
    this.#pending.add(record)
    const signal = abortAfterMs === undefined ? undefined : this.#abortLater(record, abortAfterMs)
    const { clock } = process.group!.internals
    const [startMs, pausedBeforeMs] = [clock.now(), process.isActive ? this.#pausedMs : 0]
    const result: Pick<CallerOutcome, 'reply' | 'code' | 'causeCode'> = await bus
      .request(record.topic, { number, ...job }, { timeoutMs: record.timeoutMs, signal })
      .then(
        reply => ({ reply }),
        (error: TuttiError) => {
          record.isLeaving = isRefusalOfLeaver(error, process)
          return { code: error.code, causeCode: (error.cause as TuttiError | undefined)?.code }
        },
      )
    const times = { atMs: sim.nowMs, afterMs: clock.now() - startMs, pausedMs: this.#pausedMs - pausedBeforeMs }
    record.outcome ??= { ...result, ...times }
    this.#pending.delete(record)
    timeline.count(process.host, `requests: ${result.code ?? 'replied'}`, record.name)
  }

  #abortLater(record: RequestRecord, ms: number): AbortSignal {
    const controller = new AbortController()
    void this.process.sleep(ms).then(() => {
      record.isAborted = true
      controller.abort()
    })
    return controller.signal
  }
}
