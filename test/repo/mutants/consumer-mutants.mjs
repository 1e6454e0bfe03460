/** Edits that give a subscription with `from` another sequence than the log has; see mutants.mjs. */
export const consumerMutants = [
  {
    name: "from: 'start' takes the longest history among the servers that happen to answer",
    file: 'src/services/feed/client.ts',
    find: 'this.#haveAllRefused(refusals)',
    replace: 'refusals.length > 0',
    tests: ['test/integrations/topics-oldest.test.ts'],
  },
]
