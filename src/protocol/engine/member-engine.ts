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
type Inputs = 'receive' | 'submit' | 'progress' | 'consume' | 'onMoved' | 'resize' | 'onOverflow' | 'leave' | 'endTurn'

type FailureDetection = 'onPortClosed' | 'onResumed' | 'probe' | 'slowSequencer'
type ViewChanges =
  'handOverJoiners' | 'reform' | 'onStateReceived' | 'reviewVotes' | 'carriedOver' | 'formerMembers' | 'standing'
type Disks = 'announceStored' | 'confirmationsIn'
type Streams = 'announceResponders' | 'lagsMs' | 'waitReasonOf' | 'unreadBytesAt' | 'slowTold' | 'dropPending'
type Parking = 'parked' | 'park' | 'unpark'

/** What the runtime and the services use of `Engine`, and a Byzantine engine lacks as a whole. */
export type CrashTolerantPart = Pick<
  Engine,
  'endShortTurn' | 'admitRelayed' | FailureDetection | ViewChanges | Disks | Streams | Parking
>

/** What the runtime drives: the crash-tolerant `Engine`, which documents each part, or the Byzantine one. */
export interface MemberEngine extends Pick<Engine, State | Inputs> {
  readonly self: Pick<Peer, 'name' | 'incarnation' | 'endpoint' | 'role'>
  readonly surveys: SurveyProtocol
  readonly status: Pick<
    MemberStatus,
    'hasQuorum' | 'leader' | 'blocker' | 'unanswered' | 'formerLeasesEndMs' | 'awaitedDisks'
  >
  /** Undefined in a Byzantine group. */
  readonly crashTolerant?: CrashTolerantPart
  /** Null unless the group is Byzantine. */
  health(nowMs: number): Health | null
}
