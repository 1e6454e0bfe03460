import { backlogMutants } from './backlog-mutants.mjs'
import { byzantineMutants } from './byzantine-mutants.mjs'
import { callMutants } from './call-mutants.mjs'
import { channelMutants } from './channel-mutants.mjs'
import { commitMutants } from './commit-mutants.mjs'
import { congestionMutants } from './congestion-mutants.mjs'
import { consumerMutants } from './consumer-mutants.mjs'
import { contractMutants } from './contract-mutants.mjs'
import { delayMutants } from './delay-mutants.mjs'
import { deliveryMutants } from './delivery-mutants.mjs'
import { diagramMutants } from './diagram-mutants.mjs'
import { epochMutants } from './epoch-mutants.mjs'
import { feedMutants } from './feed-mutants.mjs'
import { followerMutants } from './follower-mutants.mjs'
import { founderMutants } from './founder-mutants.mjs'
import { groupMutants } from './group-mutants.mjs'
import { hostMutants } from './host-mutants.mjs'
import { leaveMutants } from './leave-mutants.mjs'
import { logMutants } from './log-mutants.mjs'
import { machineMutants } from './machine-mutants.mjs'
import { majorityMutants } from './majority-mutants.mjs'
import { mapMutants } from './map-mutants.mjs'
import { mqttMutants } from './mqtt-mutants.mjs'
import { newcomerMutants } from './newcomer-mutants.mjs'
import { operatorMutants } from './operator-mutants.mjs'
import { orderMutants } from './order-mutants.mjs'
import { outageMutants } from './outage-mutants.mjs'
import { rateLimitMutants } from './rate-limit-mutants.mjs'
import { rejoinMutants } from './rejoin-mutants.mjs'
import { relayMutants } from './relay-mutants.mjs'
import { releaseMutants } from './release-mutants.mjs'
import { requestMutants } from './request-mutants.mjs'
import { restartMutants } from './restart-mutants.mjs'
import { restoreMutants } from './restore-mutants.mjs'
import { rotationMutants } from './rotation-mutants.mjs'
import { scalingMutants } from './scaling-mutants.mjs'
import { sealMutants } from './seal-mutants.mjs'
import { seatMutants } from './seat-mutants.mjs'
import { sendMutants } from './send-mutants.mjs'
import { serveMutants } from './serve-mutants.mjs'
import { shardMutants } from './shard-mutants.mjs'
import { shortPathMutants } from './short-path-mutants.mjs'
import { sickMutants } from './sick-mutants.mjs'
import { silenceMutants } from './silence-mutants.mjs'
import { sizeMutants } from './size-mutants.mjs'
import { staleMutants } from './stale-mutants.mjs'
import { stateMutants } from './state-mutants.mjs'
import { storageMutants } from './storage-mutants.mjs'
import { streamMutants } from './stream-mutants.mjs'
import { topicMutants } from './topic-mutants.mjs'
import { viewMutants } from './view-mutants.mjs'

/**
 * Edits that break the protocol, each of them a plausible mistake. `find` must occur exactly once in `file`. `tests` are the test
 * files or folders that catch it soonest: see run.mjs.
 */
export const mutants = [
  ...byzantineMutants,
  ...mqttMutants,
  ...newcomerMutants,
  ...restartMutants,
  ...restoreMutants,
  ...scalingMutants,
  ...epochMutants,
  ...viewMutants,
  ...shortPathMutants,
  ...feedMutants,
  ...followerMutants,
  ...founderMutants,
  ...groupMutants,
  ...operatorMutants,
  ...diagramMutants,
  ...orderMutants,
  ...outageMutants,
  ...hostMutants,
  ...storageMutants,
  ...leaveMutants,
  ...sendMutants,
  ...logMutants,
  ...rotationMutants,
  ...streamMutants,
  ...seatMutants,
  ...topicMutants,
  ...rejoinMutants,
  ...relayMutants,
  ...releaseMutants,
  ...delayMutants,
  ...sickMutants,
  ...requestMutants,
  ...staleMutants,
  ...silenceMutants,
  ...deliveryMutants,
  ...stateMutants,
  ...sizeMutants,
  ...machineMutants,
  ...majorityMutants,
  ...mapMutants,
  ...serveMutants,
  ...consumerMutants,
  ...contractMutants,
  ...shardMutants,
  ...callMutants,
  ...channelMutants,
  ...backlogMutants,
  ...congestionMutants,
  ...commitMutants,
  ...sealMutants,
  ...rateLimitMutants,
  {
    name: 'forgets which packets it has received',
    file: 'src/protocol/multicast/receive-window.ts',
    find: 'if (distance(seq, this.next) < 0) return DUPLICATE',
    replace: 'if (distance(seq, this.next) < 0) this.next = seq',
    tests: ['test/protocol/multicast', 'test/protocol/engine'],
  },
  {
    name: 'frees a packet once one receiver has it',
    file: 'src/protocol/view/send-stream.ts',
    find: 'if (distance(this.received.min, window.released) > 0) {\n      window.release(earlier(this.received.min,',
    replace: 'if (rank >= 0) {\n      window.release(earlier(this.received.of(rank),',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'sends NACKs without a random wait',
    file: 'src/protocol/multicast/round-trip.ts',
    find: 'return Math.log1p(uniform * Math.expm1(this.#lambda)) / this.#lambda',
    replace: 'return 0 * uniform',
    tests: ['test/protocol/multicast', 'test/protocol/engine'],
  },
  {
    name: 'resends a packet under a new number',
    file: 'src/protocol/view/loss-recovery.ts',
    find: 'train.length += length\n',
    replace: 'train.slab.bytes[train.length + 19]++\n    train.length += length\n',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'is off by one where packet numbers wrap',
    file: 'src/wire/seqno.ts',
    find: '(a + n) | 0',
    replace: '(a + n + (a < 0 && a + n >= 0 ? 1 : 0)) | 0',
    tests: ['test/wire/seqno.test.ts'],
  },
  {
    name: 'loses the last byte of a message in several packets',
    file: 'src/wire/fragments.ts',
    find: 'const needed = this.#length - this.#filled',
    replace: 'const needed = this.#length - this.#filled - (this.#filled > 0 ? 1 : 0)',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'never sends a tail probe',
    file: 'src/protocol/multicast/tail-probe.ts',
    find: '    this.deadlineMs = nowMs + Math.max(this.#stepMs, reportsMs)\n',
    replace: '',
    tests: ['test/protocol/multicast', 'test/protocol/engine'],
  },
  {
    name: 'leaves repairs to the sender alone',
    file: 'src/protocol/multicast/repair.ts',
    find: 'if (!isSender && round < SENDER_ROUNDS) return',
    replace: 'if (!isSender) return',
    tests: ['test/protocol/multicast', 'test/protocol/engine'],
  },
  {
    name: 'installs the next view though packets of this one are missing',
    file: 'src/protocol/view/view-streams.ts',
    find: 'distance(this.#received(rank), last) >= 0',
    replace: 'distance(this.#received(rank), last) >= -1_000',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'sends messages after its promise',
    file: 'src/protocol/view/send-stream.ts',
    find: 'if (this.isWedged || this.isPaused || this.#pending !== null || !this.#makeRoom(',
    replace: 'if (this.#pending !== null || !this.#makeRoom(',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'opens the window for received packets, not for consumed ones',
    file: 'src/protocol/view/reader.ts',
    find: 'if (this.#outstanding[next & this.#mask] > 0) break\n',
    replace: '\n',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'drops a message that was sent in part when its view closed',
    file: 'src/protocol/engine/views.ts',
    find: 'this.#resume(before?.out.pending ?? this.#pending, streams)',
    replace: 'this.#resume(null, streams)',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'adds messages in other memory to a delivery',
    file: 'src/base/delivery.ts',
    find: ' && this.#slab === slab &&',
    replace: ' &&',
    tests: [
      'test/protocol/engine/memory.test.ts',
      'test/protocol/engine/loss.test.ts',
      'test/protocol/engine/window.test.ts',
    ],
  },
  {
    name: 'copies a repaired packet in one run with a later one in the slab',
    file: 'src/base/message.ts',
    find: 'gap < 0 || ',
    replace: '',
    tests: ['test/group/kept-messages.test.ts'],
  },
  {
    name: 'copies a run of packets into a block of any size',
    file: 'src/base/message.ts',
    find: ' || end - from > lengthMax',
    replace: '',
    tests: ['test/group/kept-messages.test.ts'],
  },
  {
    name: 'appends a train behind a missing packet',
    file: 'src/protocol/multicast/receive-window.ts',
    find: 'if (first !== this.next || this.hasGap) return 0',
    replace: 'if (this.hasGap) return 0',
    tests: ['test/protocol/multicast/windows.test.ts'],
  },
  {
    name: 'appends a train over packets that arrived earlier',
    file: 'src/protocol/multicast/receive-window.ts',
    find: 'if (first !== this.next || this.hasGap) return 0',
    replace: 'if (first !== this.next) return 0',
    tests: ['test/protocol/multicast/windows.test.ts'],
  },
  {
    name: 'appends one packet more than the ring can hold',
    file: 'src/protocol/multicast/receive-window.ts',
    find: 'this.capacity + 1 - distance(first, this.released)',
    replace: 'this.capacity + 2 - distance(first, this.released)',
    tests: ['test/protocol/multicast/windows.test.ts'],
  },
  {
    name: 'combines packets of two streams into one train',
    file: 'src/wire/train.ts',
    find: ' || rank !== this.rank',
    replace: '',
    tests: ['test/protocol/engine/packet-parser.test.ts'],
  },
  {
    name: 'combines the packets before and after a gap into one train',
    file: 'src/wire/train.ts',
    find: 'seq !== plus(this.first, count) || ',
    replace: '',
    tests: ['test/protocol/engine/packet-parser.test.ts'],
  },
  {
    name: 'passes a control message on before the data in front of it',
    file: 'src/protocol/engine/packet-parser.ts',
    find: '        this.#flush()\n        if (!this',
    replace: '        if (!this',
    tests: ['test/protocol/engine/packet-parser.test.ts'],
  },
  {
    name: 'counts all packets as consumed while the application reads one',
    file: 'src/protocol/view/reader.ts',
    find: 'if (this.#marks === 0)',
    replace: 'if (this.#marks <= 1)',
    tests: ['test/protocol/view', 'test/protocol/engine', 'test/protocol/scenarios'],
  },
  {
    name: 'counts only the last packet of a delivery as consumed',
    file: 'src/protocol/engine/engine.ts',
    find: 'current.consume(rank, first)',
    replace: 'current.consume(rank, delivery.last)',
    tests: ['test/protocol/engine/window.test.ts'],
  },
  {
    name: 'piggybacks a status behind a packet that is not full',
    file: 'src/protocol/view/view-streams.ts',
    find: 'out.closePacket(hasStatus || isOrdering',
    replace: 'out.closePacket(isOrdering',
    tests: ['test/protocol/view/reports.test.ts'],
  },
  {
    name: 'requests packets again that have arrived since the last NACK',
    file: 'src/protocol/multicast/nack-scheduler.ts',
    find: 'stretch.isWaiting || stretch.isToRepeat ? missing(window, first, last, ranges, room) : last',
    replace:
      'stretch.isWaiting || stretch.isToRepeat ? missing(stretch.isWaiting ? window : { has: () => false } as never, first, last, ranges, room) : last',
    tests: ['test/protocol/multicast/nack-scheduler.test.ts'],
  },
  {
    name: 'continues a direct stream in another lineage',
    file: 'src/protocol/view/direct-stream.ts',
    find: 'hash32(fromHex(from + to + lineage))',
    replace: 'hash32(fromHex(from + to))',
    tests: ['test/protocol/engine/tell.test.ts'],
  },
  {
    name: 'keeps the direct streams of an excluded incarnation',
    file: 'src/protocol/engine/views.ts',
    find: 'const { lineage } = view\n    this.#direct.close()',
    replace: 'const { lineage } = view',
    tests: ['test/group/tells.test.ts'],
  },
  {
    name: 'finds the sender of a direct message by the tag alone',
    file: 'src/protocol/engine/direct-streams.ts',
    find: 'known !== undefined && isSame(known.peer.endpoint, from)',
    replace: 'known !== undefined',
    tests: ['test/protocol/engine/tell.test.ts'],
  },
  {
    name: 'leaves before it has sent its direct messages to itself',
    file: 'src/protocol/engine/direct-streams.ts',
    find: 'let isAwaited = this.#isSelfAwaited',
    replace: 'let isAwaited = false',
    tests: ['test/group/tells.test.ts'],
  },
  {
    name: 'delivers its own ordered messages only once a turn, even if it is alone',
    file: 'src/protocol/view/view-streams.ts',
    find: '        delivery.drain(this.#isTotalHeld)\n        last = out.window.last\n        this.#acknowledgeOwn()\n      }\n',
    replace: '        last = out.window.last\n        this.#acknowledgeOwn()\n      }\n      delivery.drain(false)\n',
    tests: ['test/group/sending.test.ts'],
  },
  {
    name: 'lets the first channel fill the window after each drain',
    file: 'src/group/drains.ts',
    find: 'firstAt(a) - firstAt(b)',
    replace: '0',
    tests: ['test/group/channel-drain.test.ts'],
  },
  {
    name: 'makes senders wait for the late listener of a channel that only publishes',
    file: 'src/runtime/unread/discarder.ts',
    find: 'this.#context.unread.countAsRead(delivery)',
    replace: '0',
    tests: ['test/group/unread-channels.test.ts'],
  },
  {
    name: 'counts members as having stayed across a gap in condensed views',
    file: 'src/runtime/condensed-views.ts',
    find: 'together.has(incarnation)',
    replace: 'true',
    tests: ['test/group/unheard-views.test.ts'],
  },
  {
    name: 'gives listeners the events that belong to an iterator',
    file: 'src/runtime/event-queue.ts',
    find: 'while (!this.#isIterated && this.#held[this.#head] === delivery)',
    replace: 'while (this.#held[this.#head] === delivery)',
    tests: ['test/group/listening.test.ts'],
  },
  {
    name: 'counts direct messages of an earlier incarnation as consumed in the new stream',
    file: 'src/protocol/engine/direct-streams.ts',
    find: 'this.#unread.get(delivery)?.incoming',
    replace: 'this.#streams.get(from.incarnation)?.incoming',
    tests: ['test/protocol/engine/window.test.ts'],
  },
  {
    name: 'resolves a send at the end of a message that was offered later',
    file: 'src/runtime/send-queue.ts',
    find: 'const owner = this.#partial.shift()\n    if (owner) this.#onSent(owner, progress)',
    replace: 'const owner = this.#partial.pop()\n    if (owner) this.#onSent(owner, progress)',
    tests: ['test/runtime/send-queue.test.ts'],
  },
  {
    name: 'excludes members that return just after the quorum',
    file: 'src/protocol/membership/installed-view.ts',
    find: 'this.#graceUntilMs = nowMs + GRACE_MS',
    replace: 'this.#graceUntilMs = nowMs',
    tests: ['test/protocol/scenarios/decision.test.ts'],
  },
]
