import type { TuttiError } from '../../../base/errors.js'
import type { Responder, TopicBus, TopicRequest } from '../../../integrations/bus/index.js'
import type { JoinOptions } from '../../../runtime/join-options.js'
import { isRefusalOfLeaver, offerAt } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import { internalsOf } from '../../internals.js'
import type { SeededRandom } from '../../random.js'
import type { HandlerRun, RequestOutcome, RequestRecord } from './history.js'

/** Every process responds to the first pattern, and some to each of the others. Nobody responds to `nothing`. */
const PATTERNS = ['work.*', 'work.rare', '*.often', 'mail.>']
const TOPICS = ['work.often', 'work.often', 'work.rare', 'mail.to.ann', 'nothing']
const CALM_TIMEOUT_MS = 10_000
/** More than one responder takes at once. */
const BURST = 300

/** What a request asks of its handler. */
interface Job {
  readonly number: number
  readonly workMs: number
  readonly throws: boolean
  /** The handler makes a request of its own. */
  readonly nests: boolean
  readonly padding: string
}

interface OpenResponder {
  readonly responder: Responder
  readonly running: Set<HandlerRun>
  isClosed: boolean
}

/** What the applications of one run share. */
export interface RequestsStage {
  readonly random: SeededRandom
  readonly timeline: Timeline
  /** The requests, by number. */
  readonly requests: RequestRecord[]
}

/** Makes requests by topic, and opens and closes responders. A process of an older release only sends messages. */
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
    const count = random.chance(0.02) ? BURST : random.pick([1, 1, 8])
    for (let i = 0; i < count; i++) void this.#request(isCalm)
    if (random.chance(0.3)) this.#replace(random.pick(PATTERNS))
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
    if (process.lacks('requests') || !process.isRunning || process.isLeaving) return
    this.#bus = new process.release.TopicBus!(group)
    for (const pattern of PATTERNS) if (pattern === PATTERNS[0] || random.chance(0.5)) this.#respond(pattern)
  }

  #replace(pattern: string): void {
    const open = this.#responders.get(pattern)
    if (open !== undefined) {
      this.#stage.timeline.count(this.process.host, 'closed responders', pattern)
      this.#responders.delete(pattern)
      void open.responder.close()
      open.isClosed = true
    }
    if (open === undefined || pattern === PATTERNS[0]) this.#respond(pattern)
  }

  #respond(pattern: string): void {
    const handler = (job: unknown, request: TopicRequest): Promise<string> =>
      this.#handle(job as Job, request, pattern, open)
    let open: OpenResponder
    try {
      open = { responder: this.#bus!.respond(pattern, handler), running: new Set(), isClosed: false }
    } catch (error) {
      if (isRefusalOfLeaver(error as TuttiError, this.process)) return
      throw error
    }
    this.#responders.set(pattern, open)
    void open.responder.closed.then(() => {
      for (const run of open.running) run.outlasted = true
    })
  }

  async #handle(job: Job, { topic, from }: TopicRequest, pattern: string, open: OpenResponder): Promise<string> {
    const { id } = this.process
    const record = this.#stage.requests[job.number]
    const beganLate = open.isClosed || this.process.isLeaving
    const run: HandlerRun = { process: id, pattern, topic, from: from.name, beganLate, outlasted: false }
    record.runs.push(run)
    open.running.add(run)
    if (job.workMs > 0) await this.process.sleep(job.workMs)
    if (job.nests && this.process.isRunning) await this.#request(false, false)
    open.running.delete(run)
    const result = `${job.number} at ${id}`
    run.result = job.throws ? { thrown: result } : { reply: result }
    if (job.throws) throw Object.assign(new Error('refused'), { code: result })
    return result
  }

  async #request(isCalm: boolean, mayNest = !isCalm): Promise<void> {
    const { random, requests, timeline } = this.#stage
    const { process } = this
    const job: Job = {
      number: requests.length,
      workMs: random.pick([0, 0, 2, 30, 200]),
      throws: !isCalm && random.chance(0.1),
      nests: mayNest && random.chance(0.1),
      padding: random.chance(0.02) ? 'x'.repeat(20_000) : '',
    }
    const record: RequestRecord = {
      name: `request ${job.number}`,
      process: process.id,
      host: process.host,
      topic: random.pick(isCalm ? TOPICS.slice(0, 3) : TOPICS),
      timeoutMs: isCalm ? CALM_TIMEOUT_MS : random.pick([20, 300, 1_500]),
      isCalm,
      isAborted: false,
      isLeaving: false,
      runs: [],
    }
    requests.push(record)
    this.#pending.add(record)
    const signal = !isCalm && random.chance(0.1) ? this.#abortLater(record) : undefined
    const clock = internalsOf(process.group!).clock!
    const [startMs, pausedBeforeMs] = [clock.now(), process.isActive ? this.#pausedMs : 0]
    const result: Omit<RequestOutcome, 'afterMs' | 'pausedMs'> = await this.#bus!.request(record.topic, job, {
      timeoutMs: record.timeoutMs,
      signal,
    }).then(
      reply => ({ reply }),
      (error: TuttiError) => {
        record.isLeaving = isRefusalOfLeaver(error, process)
        return { code: error.code, causeCode: (error.cause as TuttiError | undefined)?.code }
      },
    )
    record.outcome ??= { ...result, afterMs: clock.now() - startMs, pausedMs: this.#pausedMs - pausedBeforeMs }
    this.#pending.delete(record)
    timeline.count(process.host, `requests: ${result.code ?? 'replied'}`, record.name)
  }

  #abortLater(record: RequestRecord): AbortSignal {
    const controller = new AbortController()
    void this.process.sleep(this.#stage.random.pick([0.1, 5, 100])).then(() => {
      record.isAborted = true
      controller.abort()
    })
    return controller.signal
  }
}
