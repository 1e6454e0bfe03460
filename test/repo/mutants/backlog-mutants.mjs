const tests = ['test/group/backlog.test.ts']

/** Mutants of lanes, parking and read-ahead. */
export const backlogMutants = [
  {
    name: 'backlog: queues protocols behind the application',
    file: 'src/runtime/send-queue.ts',
    find: 'traffic.lane === PROTOCOL ? this.#control : this.#inOrder',
    replace: 'this.#inOrder',
    tests,
  },
  {
    name: 'backlog: parks nothing',
    file: 'src/runtime/unread/parking.ts',
    find: 'if (!this.#context.hasParking) return []',
    replace: 'return []',
    tests,
  },
  {
    name: 'backlog: opens the window for parked messages',
    file: 'src/protocol/view/read-marks.ts',
    find: '(consumedBytes - this.#parked[rank]) | 0',
    replace: 'consumedBytes | 0',
    tests,
  },
  {
    name: 'backlog: opens a new window with each view',
    file: 'src/protocol/engine/views.ts',
    find: '(before?.out.unreadBytes ?? 0)',
    replace: '0',
    tests,
  },
  {
    name: 'backlog: gives each new sender a window',
    file: 'src/protocol/view/parked-bytes.ts',
    find: 'return this.#total > this.#limit',
    replace: 'return false',
    tests,
  },
  {
    name: 'backlog: lets a report overtake writes that then count',
    file: 'src/services/replica/directory/elected-source.ts',
    find: 'this.#states.writes.takeBack()',
    replace: '',
    tests,
  },
  {
    name: 'backlog: repeats the release of a lock before the writes of its holder',
    file: 'src/services/replica/writes/write-queue.ts',
    find: 'this.#copy.traits.trailsOtherWrites && this.#states.writes.hasUnsent',
    replace: 'false',
    tests,
  },
  {
    name: 'backlog: closes a state before its writes',
    file: 'src/services/replica/directory/directory-round.ts',
    find: "notice[0] === 'close'",
    replace: 'false',
    tests,
  },
  {
    name: 'backlog: does not read ahead for a call',
    file: 'src/runtime/unread/read-ahead.ts',
    find: 'if (!this.#calls.add(call)) return NOTHING',
    replace: 'return NOTHING',
    tests,
  },
  {
    name: 'backlog: does not read ahead past the messages of former members',
    file: 'src/runtime/unread/read-ahead.ts',
    find: 'if (this.#holdsAllWindows(delivery)) return true',
    replace: '',
    tests,
  },
  {
    name: 'backlog: lets a call wait for ever behind the messages of former members',
    file: 'src/runtime/unread/read-ahead.ts',
    find: 'parked.of(type, sender) ?? 0',
    replace: 'parked.of(type, sender) - this.#context.engine.crashTolerant?.parked.excess',
    tests,
  },
]
