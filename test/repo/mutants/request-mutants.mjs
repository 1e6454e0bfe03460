const tests = ['test/integrations/requests.test.ts']

/** Edits that break requests; see mutants.mjs. */
export const requestMutants = [
  {
    name: 'requests: routes that share a responder take no turns',
    file: 'src/services/requests/backlog.ts',
    find: 'this.#queues.size > 1 && this.#queues.delete(route)',
    replace: 'false',
    tests: ['test/services/requests/turns.test.ts'],
  },
  {
    name: 'requests: a caller sends the requests again that a closing responder has taken',
    file: 'src/services/responders/directory.ts',
    find: 'distance(number, lastRequest) > 0',
    replace: 'distance(number, lastRequest) > -1_000',
    tests: ['test/sim/requests.test.ts'],
  },
  {
    name: 'requests: a member whose handler hangs keeps getting requests',
    file: 'src/services/requests/outgoing.ts',
    find: 'callee.onGivenUp(id, target, hasTimedOut, clock.now())',
    replace: '',
    tests,
  },
  {
    name: 'requests: the requests of a listener share the limit of its member',
    file: 'src/services/requests/incoming.ts',
    find: '++caller.held > lowestLimit / 2',
    replace: '++caller.held > lowestLimit * 2',
    tests,
  },
  {
    name: 'requests: `closed` does not wait for the handlers',
    file: 'src/integrations/bus/requests/responder.ts',
    find: "this.#state === 'closing' && !this.isRunning",
    replace: "this.#state === 'closing'",
    tests,
  },
  {
    name: 'requests: the request of a listener overtakes earlier ones',
    file: 'src/services/requests/backlog.ts',
    find: 'this.#queues.size > 0 && route.targets.length === 1',
    replace: 'false',
    tests: ['test/services/requests.test.ts'],
  },
  {
    name: 'requests: an overloaded queue sends the oldest first',
    file: 'src/services/requests/request-queue.ts',
    find: 'if (this.route.targets.length > 0) this.patienceMs',
    replace: 'if (false) this.patienceMs',
    tests: ['test/sim/requests.test.ts'],
  },
  {
    name: 'requests: a worker that fails at once looks idle',
    file: 'src/services/requests/penalty.ts',
    find: 'this.#sum > 0 ? Math.round(this.#sum) : 0',
    replace: '0',
    tests: ['test/sim/requests.test.ts'],
  },
  {
    name: 'requests: an overloaded worker runs the oldest first',
    file: 'src/services/requests/handler-pool.ts',
    find: '? newest! : oldest!',
    replace: '? oldest! : oldest!',
    tests: ['test/services/requests/running-max.test.ts'],
  },
  {
    name: 'requests: a queued request stays counted',
    file: 'src/services/requests/handler-pool.ts',
    find: 'this.tally.queued--',
    replace: '',
    tests: ['test/sim/requests.test.ts'],
  },
  {
    name: 'requests: a caller cancels another request than the one that it has given up',
    file: 'src/services/requests/outgoing.ts',
    find: 'writeHeader(frame, CANCEL, id, 0)',
    replace: 'writeHeader(frame, CANCEL, id + 1, 0)',
    tests: ['test/sim/requests.test.ts'],
  },
  {
    name: 'requests: a caller cancels at a member of 0.8',
    file: 'src/services/requests/outgoing.ts',
    find: 'view === null || !hasFeature(view, REQUEST_CANCELS)',
    replace: 'view === null',
    tests: ['test/services/requests/signal.test.ts'],
  },
]
