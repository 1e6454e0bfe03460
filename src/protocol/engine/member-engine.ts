import type { Health } from '../../base/types.js'
import type { Peer } from '../../wire/view-codec.js'
import type { Engine } from './engine.js'
import type { MemberStatus } from './member-status.js'
import type { SurveyProtocol } from './survey-protocol.js'

type State =
  | 'sending'
  | 'slowReaders'
  | 'outbox'
  | 'counters'
  | 'view'
  | 'deadlineMs'
  | 'messageBytesMax'
  | 'isTurnDue'
  | 'isStranded'
  | 'isLogged'
type Inputs = 'receive' | 'submit' | 'progress' | 'consume' | 'moved' | 'resize' | 'overflowed' | 'leave' | 'endTurn'
/** What only an engine with changing views has. */
type ViewChanges =
  | 'wasProbe'
  | 'endQuietTurn'
  | 'endShortTurn'
  | 'shortDeadlineMs'
  | 'refused'
  | 'resumed'
  | 'probe'
  | 'handOverJoiners'
  | 'announceStored'
  | 'reform'
  | 'stateReceived'
  | 'reviewVotes'
  | 'carriedOver'
  | 'formerMembers'
  | 'waitReasonOf'
  | 'unreadBytesAt'
  | 'slowTold'
  | 'parked'
  | 'park'
  | 'unpark'

/** What the runtime drives: the crash-tolerant `Engine`, which documents each part, or the Byzantine one. */
export interface MemberEngine extends Pick<Engine, State | Inputs>, Partial<Pick<Engine, ViewChanges>> {
  readonly self: Pick<Peer, 'name' | 'incarnation' | 'endpoint' | 'role'>
  readonly surveys: SurveyProtocol
  /** Only in a Byzantine group. */
  health?(nowMs: number): Health
  lagsMs?: Engine['lagsMs']
  readonly status: Pick<MemberStatus, 'hasQuorum' | 'leader' | 'blocker' | 'unanswered' | 'formerLeasesEndMs'> &
    Partial<Pick<MemberStatus, 'awaitedDisks'>>
}
