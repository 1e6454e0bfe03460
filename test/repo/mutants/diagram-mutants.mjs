const CHAPTERS = ['test/sim/diagram/chapters.test.ts']
const COMMAND = ['test/cli/demo-web/command.test.ts']

/** Faults that would make the demo's diagram lie, or open its server to other sites. */
export const diagramMutants = [
  {
    name: 'diagram: a lost packet is drawn as one that arrives',
    file: 'src/sim/diagram/packet-tap.ts',
    find: 'for (const { mark } of this.#train) this.#endNowhere(mark, to, true)',
    replace: 'for (const { mark } of this.#train) this.#endNowhere(mark, to, false)',
    tests: CHAPTERS,
  },
  {
    name: 'diagram: a repair is drawn as a new message',
    file: 'src/sim/diagram/dissector.ts',
    find: 'this.#sent.set(key, dissected)',
    replace: '',
    tests: CHAPTERS,
  },
  {
    name: 'diagram: a member is shown to hold a packet of which it has only heard',
    file: 'src/sim/diagram/knowledge.ts',
    find: 'if (position) stream.missing',
    replace: 'stream.missing',
    tests: ['test/sim/diagram/playground.test.ts'],
  },
  {
    name: 'diagram: another site can start a run',
    file: 'src/cli/page-server.ts',
    find: 'headers.origin !== ',
    replace: 'false && headers.origin !== ',
    tests: COMMAND,
  },
  {
    name: 'diagram: the page is served under any name',
    file: 'src/cli/page-server.ts',
    find: 'isAddress(headers.host)',
    replace: 'true',
    tests: COMMAND,
  },
  {
    name: 'whiteboard: another site can open a WebSocket',
    file: 'src/cli/page-server.ts',
    find: 'isByAddress(request) && !isForeign(request)',
    replace: 'isByAddress(request)',
    tests: ['test/cli/draw/site.test.ts'],
  },
]
