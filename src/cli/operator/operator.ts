import { type MemberReport, type Observer, TuttiError } from 'tutti'
import { commonHealth } from '../../base/health.js'
import type { ApprovalAnswer, ApprovalRequest } from '../../wire/approval.js'
import type { Instruction, InstructionOutcome } from '../../wire/instruction.js'

/** The time between two surveys. A member answers each endpoint at most once a second. */
const SURVEY_MS = 1_100
/** How long the answers may take. */
const ANSWER_MS = 200
/** A member that has answered none of this many surveys counts as silent. */
const SURVEYS_MAX = 3
/** The time between two rounds of approvals. Members forget an approval after two seconds. */
const APPROVAL_MS = 400

export interface OperatorClock {
  now(): number
  sleep(ms: number): Promise<void>
}

/** Surveys and instructs the members of a group from outside. It needs no quorum. */
export class Operator {
  readonly group: string
  readonly #observer: Observer
  readonly #timer: OperatorClock
  #surveyAtMs = Number.NEGATIVE_INFINITY

  constructor(observer: Observer, timer: OperatorClock) {
    this.group = observer.name
    this.#observer = observer
    this.#timer = timer
  }

  /**
   * Returns the latest report of each process that answers, sorted by name. Surveys a few times, or until `isEnough`.
   */
  async survey(isEnough: (reports: readonly MemberReport[]) => boolean = () => false): Promise<MemberReport[]> {
    // An excluded member has a new incarnation, but keeps its endpoint.
    const byEndpoint = new Map<string, MemberReport>()
    const add = (report: MemberReport) => byEndpoint.set(`${report.endpoint.address} ${report.endpoint.port}`, report)
    this.#observer.on('report', add)
    for (let surveys = 0; surveys < SURVEYS_MAX; surveys++) {
      await this.#timer.sleep(Math.max(0, this.#surveyAtMs - this.#timer.now()))
      this.#surveyAtMs = this.#timer.now() + SURVEY_MS
      this.#observer.survey()
      await this.#timer.sleep(ANSWER_MS)
      if (isEnough([...byEndpoint.values()])) break
    }
    this.#observer.off('report', add)
    return [...byEndpoint.values()].sort((a, b) => a.name.localeCompare(b.name, 'en'))
  }

  /**
   * Like `survey`, but leaves out Byzantine members.
   * @throws TuttiError if no other member answers, or if one does not report its standing
   */
  async find(isEnough?: (reports: readonly MemberReport[]) => boolean): Promise<MemberReport[]> {
    const all = await this.survey(isEnough)
    const reports = all.filter(({ health }) => health === undefined)
    // Without its standing, nobody can tell whether that member has a quorum or the newest history.
    const old = reports.find(({ standing }) => standing === null)
    if (old !== undefined)
      throw new TuttiError(
        'ERR_TUTTI_VERSION',
        `${old.name} runs tutti ${old.version}, which is too old: stop or upgrade it`,
      )
    if (reports.length > 0) return reports
    if (all.length > 0)
      throw new TuttiError(
        'ERR_TUTTI_UNSUPPORTED',
        `${this.group} is a Byzantine group, which accepts no instructions from outside: \`tutti reconfigure\` changes its members`,
      )
    throw this.#silence()
  }

  /**
   * Returns k, the number of faults that a Byzantine group tolerates.
   * @throws TuttiError if no Byzantine member answers
   */
  async findByzantine(): Promise<number> {
    const reports = await this.survey(all => all.some(({ health, place }) => health !== undefined && place !== null))
    const health = commonHealth(reports.flatMap(({ health, place }) => (place && health) ?? []))
    if (health !== undefined) return health.faultsMax
    if (reports.length === 0) throw this.#silence()
    if (reports.some(report => report.health !== undefined))
      throw new TuttiError('ERR_TUTTI_QUORUM', `no member of ${this.group} has joined yet: start 2k + 1 of them`)
    const problem = `${this.group} is not a Byzantine group, so its members join and leave by themselves`
    throw new TuttiError('ERR_TUTTI_UNSUPPORTED', problem)
  }

  /** Sends approvals of new members to a Byzantine group. Returns one answer of each process. */
  async approve(requests: readonly ApprovalRequest[]): Promise<ApprovalAnswer[]> {
    const answers = new Map<string, ApprovalAnswer>()
    this.#observer.approve(requests, (answer, { address, port }) => {
      if (answers.get(`${address} ${port}`)?.refusal === undefined) answers.set(`${address} ${port}`, answer)
    })
    await this.#timer.sleep(APPROVAL_MS)
    return [...answers.values()]
  }

  #silence(): TuttiError {
    const remedy = 'check the name, the network options and the secret'
    return new TuttiError('ERR_TUTTI_NETWORK', `no member of ${this.group} answers: ${remedy}`)
  }

  /** Surveys until the reports satisfy `isDone`, or the time is over. Returns the last ones. */
  async watch(isDone: (reports: readonly MemberReport[]) => boolean, timeoutMs: number): Promise<MemberReport[]> {
    const untilMs = this.#timer.now() + timeoutMs
    for (;;) {
      const reports = await this.survey(isDone)
      if (isDone(reports) || this.#timer.now() >= untilMs) return reports
    }
  }

  /** Resolves with undefined if the member has not answered. It may have carried out the instruction nevertheless. */
  instruct(member: MemberReport, instruction: Instruction): Promise<InstructionOutcome | undefined> {
    return this.#observer.instruct(member, instruction)
  }

  /** Returns a function that tells whether `ms` have passed since this call. */
  deadline(ms: number): () => boolean {
    const untilMs = this.#timer.now() + ms
    return () => this.#timer.now() >= untilMs
  }
}
