const tests = ['test/integrations/topics.test.ts']

/** Edits that break topics; see mutants.mjs. */
export const topicMutants = [
  {
    name: 'topics: a subscription starts with values whose messages it has yet to read',
    file: 'src/integrations/bus/receiver.ts',
    find: ' && (this.#numbers.get(value.topic) ?? 0) <= since',
    replace: ' && since >= 0',
    tests,
  },
  {
    name: 'topics: a subscription gets no retained values after a separation',
    file: 'src/integrations/bus/receiver.ts',
    find: '      subscription.awaitRetained()\n      this.start(subscription)\n',
    replace: '      void subscription\n',
    tests,
  },
  {
    name: 'topics: a plain message overtakes a retained one that is repeated',
    file: 'src/integrations/bus/publisher.ts',
    find: "return order !== 'total' || !retention?.isUnsettled",
    replace: 'return order !== undefined',
    tests,
  },
  {
    name: 'topics: a lost retained value undoes a later one',
    file: 'src/integrations/bus/publisher.ts',
    find: 'isLast && delivery.safe ?',
    replace: '(isLast || true) && delivery.safe ?',
    tests,
  },
  {
    name: 'topics: plain messages pass the retained ones of their batch',
    file: 'src/runtime/dispatcher.ts',
    find: '    this.#relayed.add(queue)\n',
    replace: '    void queue\n',
    tests,
  },
  {
    name: 'topics: unread retained messages do not slow their publisher',
    file: 'src/group/state-relay.ts',
    find: '        parking.expedite(channel.events)\n',
    replace: '        void parking\n',
    tests,
  },
  {
    name: 'topics: only members with a bus keep the retained values',
    file: 'src/services/replica/built-in.ts',
    find: ' || name.startsWith(TOPICS_PREFIX) ||',
    replace: ' ||',
    tests,
  },
  {
    name: 'topics: waits for ever for a write that only the others have delivered',
    file: 'src/services/replica/write-queue.ts',
    find: '    if (attempt.isDetached && !this.#target.hasView()) this.abandon()\n',
    replace: '',
    tests,
  },
  {
    name: 'topics: retains a value beside an older member',
    file: 'src/group/state-relay.ts',
    find: 'hasFeature(this.#replicas.position.view, TOPICS)',
    replace: 'hasFeature({ features: TOPICS }, TOPICS)',
    tests: ['test/compat/topics.test.ts'],
  },
]
