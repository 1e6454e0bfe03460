import { setImmediate as nextTurn } from 'node:timers/promises'
import pino from 'pino'
import { type JoinOptions, type NetworkHandler, openGroup, type Ports, TuttiError } from 'tutti'
import { expect, test } from 'vitest'
import { newWorld } from '../setup/world.js'
import { allowWarnings, guardedLogger, warningsOf } from '../warnings/warnings.js'

/** The warnings of the second of three members. */
async function warningsOfJoiner(
  group: string,
  options: JoinOptions = {},
  founder: JoinOptions = {},
): Promise<string[]> {
  const sim = newWorld()
  const lines: { code: string; msg: string }[] = []
  const logger = pino({ level: 'warn' }, { write: line => lines.push(JSON.parse(line)) })
  for (const each of [{ name: 'a', ...founder }, { name: 'b', ...options, logger }, { name: 'c' }]) {
    const joining = sim.join(group, { logger: guardedLogger(), ...each })
    await sim.run(1_000)
    expect((await joining).name).toBe(group)
  }
  return lines.map(({ code, msg }) => `${code} ${msg}`)
}

test.each<[JoinOptions, string]>([
  [{ slowMember: JSON.parse('{"afterMs":900,"then":"exclude"}') }, "slowMember: .*900.* 'wait'"],
  [{ limits: { messageBytesMax: 9_000 } }, 'limits.messageBytesMax: 9000 .* 16777216'],
])('a joiner is told once that %j has no effect', async (options, text) => {
  expect(await warningsOfJoiner('shop', options)).toEqual([
    expect.stringMatching(`^TUTTI_OPTION_IGNORED ${text}.*stop all members`),
  ])
})

test('a joiner is told that a higher failureTimeoutMs applies, but not if that is its own', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_OPTION_IGNORED')
  expect(await warningsOfJoiner('shop', { failureTimeoutMs: 900 }, { failureTimeoutMs: 5_000 })).toEqual([
    expect.stringMatching(
      '^TUTTI_OPTION_IGNORED failureTimeoutMs: 900 .* 5000. That higher value applies until the members',
    ),
  ])
  expect(await warningsOfJoiner('shop', { failureTimeoutMs: 5_000 }, { failureTimeoutMs: 900 })).toEqual([])
})

test("a joiner with the group's value, or without one, gets no warning", async () => {
  const limits = { messageBytesMax: 9_000 }
  expect(await warningsOfJoiner('shop', { limits }, { limits, failureTimeoutMs: 900 })).toEqual([])
})

test.each([
  ['shop\n', 'line feed'],
  ['shop\r', 'carriage return'],
  [' shop', 'space at one end'],
  ['\ufeffshop', 'byte order mark'],
  ['my\u00a0shop', 'no-break space'],
  ['sh\u200bop', '200B'],
  ['cafe\u0301', 'decomposed accent'],
])('the group name %j is kept, with a warning that names the %s', { tags: 'slow' }, async (name, cause) => {
  allowWarnings('TUTTI_GROUP_NAME')
  expect(await warningsOfJoiner(name)).toEqual([expect.stringMatching(`^TUTTI_GROUP_NAME .*${cause}`)])
})

test('an ordinary group name gets no warning', async () => {
  expect(await warningsOfJoiner('my caf\u00e9 注文 \u2764\ufe0f\u200d\u{1f525}')).toEqual([])
})

test('the first failed send is a process warning if nobody listens', async () => {
  const start = ({ failed }: NetworkHandler) => {
    for (const text of ['first', 'second']) failed(new TuttiError('ERR_TUTTI_NETWORK', text))
  }
  const network = {
    endpoint: { address: '127.0.0.1', port: 1 },
    packetBytes: 1_400,
    receiveBufferBytes: 1 << 20,
    start,
  }
  const clock = { now: () => 0, timeOfDay: () => 0, defer() {}, arm() {} }
  void openGroup('shop', {}, { network, clock, random: { next: () => 1 } } as unknown as Ports)
  await nextTurn()
  expect(await warningsOf('ERR_TUTTI_NETWORK')).toEqual(['group shop: first'])
})
