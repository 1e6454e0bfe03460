/** Mutants of congestion control. */
export const congestionMutants = [
  {
    name: 'congestion: ignores the congestion window',
    file: 'src/view/send-stream.ts',
    find: ' || !this.throttle.admitsPacket()',
    replace: '',
    tests: ['test/congestion/groups.test.ts'],
  },
  {
    name: 'congestion: takes every loss for congestion',
    file: 'src/congestion/congestion-window.ts',
    find: 'this.#randomLoss.lostMax(sent) +',
    replace: '',
    tests: ['test/congestion/congestion-window.test.ts'],
  },
  {
    name: 'congestion: forgets the window with each view',
    file: 'src/view/throttles.ts',
    find: 'congestionWindow?.roundTripMs ?',
    replace: 'congestionWindow?.roundTripMs < 0 ?',
    tests: ['test/congestion/groups.test.ts'],
  },
  {
    name: 'congestion: answers each packet of a full link',
    file: 'src/view/answer-delay.ts',
    find: 'if (!isBulk) this.#isUrgent = true',
    replace: 'this.#isUrgent = true',
    tests: ['test/congestion/groups.test.ts'],
  },
  {
    name: 'congestion: keeps the packets behind a gap in flight',
    file: 'src/view/send-stream.ts',
    find: 'Math.min(arrivals?.ahead ?? 0, capacity)',
    replace: '0',
    tests: ['test/congestion/targets.test.ts'],
  },
]
