import type { Endpoint, Health, MemberReport } from '../../base/types.js'
import {
  APPROVAL_ANSWER_BYTES_MAX,
  type ApprovalAnswer,
  type ApprovalRequest,
  decodeApproval,
  encodeAnswer,
} from '../../wire/approval.js'
import { ControlReader } from '../../wire/control-codec.js'
import { groupTagFor, isOfOtherGroup } from '../../wire/group-name.js'
import { CONTROL, kindOf, lengthOf, OK, stableOf, validateHeader } from '../../wire/header.js'
import { reportedUnread } from '../../wire/reported-delays.js'
import { PACKAGE_VERSION, reportedCounters } from '../../wire/survey.js'
import type { EngineConfig } from '../contract/config.js'
import { countDrop } from '../contract/counters.js'
import { ControlSender } from '../engine/control-sender.js'
import type { MemberEngine } from '../engine/member-engine.js'
import { SurveyProtocol } from '../engine/survey-protocol.js'
import type { CheckpointPosition } from './messages.js'

interface SurveyedEngine extends Pick<MemberEngine, 'self' | 'view' | 'status' | 'counters' | 'outbox' | 'sending'> {
  readonly position: CheckpointPosition
  health(nowMs: number): Health
  approve(request: ApprovalRequest, nowMs: number): ApprovalAnswer
}

/** Enough for the approvals of the largest list. */
const FRAGMENTS_MAX = 16

/**
 * Surveys and an operator's approvals have the group tag of an ordinary group, so an observer needs neither the keys
 * nor the mode. No answer is signed.
 */
export class ByzantineSurveys extends SurveyProtocol {
  readonly #engine: SurveyedEngine
  readonly #config: EngineConfig
  readonly #groupTag: number
  readonly #sender: ControlSender
  readonly #reader = new ControlReader()

  constructor(engine: SurveyedEngine, config: EngineConfig) {
    const groupTag = groupTagFor(config.group) | 0
    const sender = new ControlSender(groupTag, config, engine.outbox)
    super(engine.outbox, sender, config.random)
    this.#sender = sender
    this.#engine = engine
    this.#config = config
    this.#groupTag = groupTag
  }

  /** Returns whether the datagram is a survey, an answer to one, or a part of an operator's approvals. */
  take(bytes: Uint8Array, from: Endpoint, nowMs: number): boolean {
    const isControl = validateHeader(bytes, 0, bytes.length, this.#groupTag) === OK && kindOf(bytes, 0) === CONTROL
    const body = isControl && (stableOf(bytes, 0) & 0xffff) <= FRAGMENTS_MAX ? this.#reader.read(bytes, 0, from) : null
    const { survey, surveyed, approve } = body ?? {}
    if (body && isOfOtherGroup(body, this.#sender.nameCheck)) countDrop(this.#engine.counters, 'foreign')
    else if (survey) this.answer(survey, lengthOf(bytes, 0), from, nowMs)
    else if (surveyed) this.onReport(surveyed, from)
    else if (approve?.padding?.length === APPROVAL_ANSWER_BYTES_MAX) {
      const answer = this.#engine.approve(decodeApproval(approve), nowMs)
      this.#sender.reply(from, APPROVAL_ANSWER_BYTES_MAX, encodeAnswer(answer, approve.nonce ?? 0))
    }
    return body === undefined || Boolean(survey ?? surveyed ?? approve)
  }

  report(nowMs: number): MemberReport {
    const { self, status, counters, position } = this.#engine
    const { lineage, index } = position
    const health = this.#engine.health(nowMs)
    const names = health.members.map(({ name }) => name)
    const rank = names.indexOf(self.name)
    const next = [...names.slice(rank + 1), ...names.slice(0, rank)]
    const blocker = status.blocker(nowMs)
    const diskFault = this.#config.disk?.fault
    const { sealing, memoryUse: memory, unread } = this.#config.runtimeReport?.() ?? {}
    const history = lineage === '' ? null : { lineage, era: 0, view: 1, index, isLogged: this.#config.hasLog }
    return {
      ...self,
      version: PACKAGE_VERSION,
      voter: health.members[rank].condition !== 'joining',
      ...sealing,
      ...(diskFault && { diskFault }),
      ...(memory && { memory }),
      atMs: nowMs,
      place: this.#engine.view ? { lineage, view: 1, size: names.length, rank, next, leader: null } : null,
      waiting: blocker && { reason: blocker.reason, members: blocker.members },
      sending: this.#engine.sending(nowMs),
      standing: { hasQuorum: status.hasQuorum(nowMs), isWitness: false, history },
      ...reportedUnread(unread),
      health,
      counters: reportedCounters(counters),
    }
  }
}
