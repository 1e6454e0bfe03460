const tests = ['test/integrations/requests.test.ts']

/** Edits that break requests; see mutants.mjs. */
export const requestMutants = [
  {
    name: 'requests: a caller sends the requests again that a closing responder has taken',
    file: 'src/services/responders/directory.ts',
    find: 'distance(number, lastRequest) > 0',
    replace: 'distance(number, lastRequest) > -1_000',
    tests: ['test/sim/requests.test.ts'],
  },
  {
    name: 'requests: a member whose handler hangs keeps getting requests',
    file: 'src/services/requests/route.ts',
    find: 'return this.open.size + this.#givenUp.size',
    replace: 'return this.open.size',
    tests,
  },
  {
    name: 'requests: the requests of a listener share the limit of its member',
    file: 'src/services/requests/incoming.ts',
    find: 'this.held <= OPEN_REQUESTS_MAX / 2',
    replace: 'this.held <= OPEN_REQUESTS_MAX * 2',
    tests,
  },
  {
    name: 'requests: `closed` does not wait for the handlers',
    file: 'src/integrations/bus/requests/responder.ts',
    find: 'if (this.#running === 0) this.#ended.resolve()',
    replace: 'this.#ended.resolve()',
    tests,
  },
]
