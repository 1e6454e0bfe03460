const SHORT = ['test/protocol/engine/short-path.test.ts']

/** Mutants of the short turn, of header prediction and of batched reading. */
export const shortPathMutants = [
  ...[
    ['a gap', 'src/protocol/view/view-streams.ts', 'train.first !== incoming.window.next', 'false'],
    [
      'a request for a report',
      'src/protocol/view/view-streams.ts',
      'push(rank)\n      this.#isExpected = false',
      'push(rank)',
    ],
    ['a packet that waits for its order', 'src/protocol/view/view-streams.ts', ' || delivery.hasWaiting', ''],
    ['a report that is due', 'src/protocol/view/view-streams.ts', 'if (streams[i].isReportDue) return false', ';'],
    ['a tail probe', 'src/protocol/view/view-streams.ts', 'this.#isExpected = false\n    if ((ack', 'if ((ack'],
    ['a send in total order', 'src/protocol/view/send-stream.ts', 'return isFifo && ', 'return '],
    ['a frame for the membership', 'src/protocol/engine/engine.ts', 'this.#router.needsFullTurn ||', ''],
    ['a message to one member', 'src/protocol/engine/engine.ts', 'if (to !== null) this.#shortPath = null', ''],
    ['a beacon', 'src/protocol/membership/membership.ts', 'if (nowMs >= this.#beacons.earliestMs) return false', ''],
    ['its own tail probe', 'src/protocol/view/view-streams.ts', ' || nowMs >= this.#tailProbe.deadlineMs', ''],
    ['its own heartbeat', 'src/protocol/view/view-streams.ts', 'nowMs >= this.#expectedUntilMs || ', ''],
  ].map(([what, file, find, replace]) => ({
    name: `short path: overlooks ${what}`,
    file,
    find,
    replace,
    tests: SHORT,
  })),
  ...[
    ['the end of a lease', ' || nowMs >= this.#shortUntilMs'],
    ['every deadline of a lease', 'this.status.deadlineMs,'],
  ].map(([what, find]) => ({
    name: `short path: overlooks ${what}`,
    file: 'src/protocol/engine/engine.ts',
    find,
    replace: '',
    tests: ['test/protocol/engine/lease-events.test.ts'],
  })),
  {
    name: 'short path: predicts a header with a wrong checksum',
    file: 'src/wire/train.ts',
    find: 'if (view.getInt32(at + 28) !== headerChecksumOf(view, at)) break',
    replace: '',
    tests: ['test/protocol/engine/packet-parser.test.ts'],
  },
  {
    name: 'short path: predicts a header after a gap',
    file: 'src/wire/train.ts',
    find: 'view.getInt32(at + 16) !== plus(this.first, count) || ',
    replace: '',
    tests: ['test/protocol/engine/packet-parser.test.ts'],
  },
  {
    name: 'short path: times the first packet of a train instead of its request',
    file: 'src/wire/train.ts',
    find: 'flags & (ARRIVAL_REQUEST | BODY_CHECKED)',
    replace: 'flags & BODY_CHECKED',
    tests: ['test/protocol/engine/packet-parser.test.ts'],
  },
  {
    name: 'short path: reads a packet of another order or channel as a plain one',
    file: 'src/protocol/view/ordered-delivery.ts',
    find: 'if (!isPlain(view, at)) break',
    replace: '',
    tests: ['test/protocol/scenarios/safe.test.ts'],
  },
  {
    name: 'short path: drops the beginning of a split message',
    file: 'src/protocol/view/ordered-delivery.ts',
    find: ' || (end - to >= PREFIX_BYTES && length !== PADDING)',
    replace: '',
    tests: ['test/protocol/view/plain-packets.test.ts'],
  },
  {
    name: 'short path: joins the packets of two senders',
    file: 'src/node/sockets/native-receiver.ts',
    find: 'if (!this.#sources.isSame(words, name, words, reader.nameAt(last + 1))) break',
    replace: '',
    tests: ['test/node/native-receiver.test.ts'],
  },
]
