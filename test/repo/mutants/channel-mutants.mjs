/** Mutants of packets that several channels share. */
export const channelMutants = [
  {
    name: 'channels: puts a safe message into a packet that is not safe',
    file: 'src/wire/channel-tags.ts',
    find: '(TAG_UNIT - 1)',
    replace: '0xff',
    tests: ['test/protocol/view/channel-switches.test.ts'],
  },
  {
    name: 'channels: counts at most 255 deliveries of a packet',
    file: 'src/protocol/view/reader.ts',
    find: 'new Uint16Array',
    replace: 'new Uint8Array',
    tests: ['test/protocol/view/channel-switches.test.ts'],
  },
  {
    name: 'channels: joins messages of total order whose indices are not consecutive',
    file: 'src/protocol/view/open-deliveries.ts',
    find: "!isAlike || order === 'total'",
    replace: '!isAlike',
    tests: ['test/group/alternating-channels.test.ts'],
  },
  {
    name: 'channels: forgets a safe delivery when one of another channel ends earlier',
    file: 'src/runtime/in-flight.ts',
    find: 'later(last, this.#deliveredUpTo.get(order) ?? last)',
    replace: 'last',
    tests: ['test/runtime/in-flight.test.ts'],
  },
  {
    name: 'channels: reads less than a window of tiny messages ahead',
    file: 'src/runtime/unread/ledger.ts',
    find: 'isShared ? 0 : DELIVERY_BYTES',
    replace: 'DELIVERY_BYTES',
    tests: ['test/group/alternating-channels.test.ts'],
  },
]
