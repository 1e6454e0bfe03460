import { type Endpoint, type JoinOptions, openGroup, type Ports, TuttiError } from 'tutti'
import { describe, expect, test } from 'vitest'
import { checkOptions } from '../../src/runtime/options.js'

/** Opens a group with ports that it can only close, because a wrong option is found before the ports are used. */
async function refusal(group: unknown, options: unknown): Promise<TuttiError> {
  let closings = 0
  const ports = { network: { close: async () => closings++ } } as unknown as Ports
  const error = await openGroup(group as string, options as JoinOptions, ports).then(
    () => expect.unreachable('the options were accepted'),
    (error: unknown) => error,
  )
  expect(error).toBeInstanceOf(TuttiError)
  expect(closings).toBe(1)
  return error as TuttiError
}

describe('a wrong option is refused with a message that names it', () => {
  test.each<[names: string, options: unknown]>([
    ['colour', { colour: 'red' }],
    ['interface', { interface: 7 }],
    ['interface', { interface: '' }],
    ['address', { address: '' }],
    ['address', { address: 239 }],
    ['port', { port: 0 }],
    ['port', { port: 65_536 }],
    ['port', { port: '7475x' }],
    ['port', { port: '' }],
    ['port', { port: 74.75 }],
    ['ttl', { ttl: -1 }],
    ['ttl', { ttl: 256 }],
    ['peers', { peers: 7475 }],
    ['peers', { peers: ['udp://a:1'] }],
    ['peers', { peers: ['a:0'] }],
    ['peers', { peers: ['a:65536'] }],
    ['peers', { peers: [{ address: 'a' }] }],
    ['peers', { peers: [{ port: 7 }] }],
    ['peers', { peers: [null] }],
    ['peers', { servers: ['10.0.0.1:4222', '10.0.0.2'] }],
    ['peers', { servers: 'nats://a:4222' }],
    ['failureTimeoutMs', { failureTimeoutMs: '3MiB' }],
    ['5Mbit for bits', { bytesPerSecondMax: '5M' }],
    ['order', { order: 'fast' }],
    ['expect', { expect: 0 }],
    ['expect', { expect: 4_097 }],
    ['expect', { expect: Number.NaN }],
    ['partition', { partition: 'minority' }],
    ['packetBytes', { packetBytes: 511 }],
    ['packetBytes', { packetBytes: 65_508 }],
    ['payloadChecksum', { payloadChecksum: 'yes' }],
    ['trains', { trains: 1 }],
    ['faults', { faults: {} }],
    ['seed', { seed: -1 }],
    ['seed', { seed: 2 ** 32 }],
    ['limits', { limits: null }],
    ['limits', { limits: 7 }],
    ['limits.messageBytesMax', { limits: { messageBytesMax: 0 } }],
    ['limits.messageBytesMax', { limits: { messageBytesMax: 2 ** 31 } }],
    ['limits.windowBytesMax', { limits: { windowBytesMax: 100 } }],
    ['limits.waitingSendsMax', { limits: { waitingSendsMax: 0.5 } }],
    ['limits.messageByteMax', { limits: { messageByteMax: 100 } }],
    ['signal', { signal: 'stop' }],
    ['logger', { logger: {} }],
    ['logger', { logger: 5 }],
    ['logger', { logger: null }],
    ['options', []],
    ['options', 5],
    ['options', null],
  ])('%s: %j', async (names, options) => {
    const error = await refusal('orders', options)
    expect(error.code).toBe('ERR_TUTTI_OPTION')
    expect(error.message).toContain(names)
  })

  test.each([[null], [7], ['a name']])('options that are no object: %j', async options => {
    expect((await refusal('orders', options)).code).toBe('ERR_TUTTI_OPTION')
  })
})

describe('a wrong name is refused', () => {
  test.each([[''], ['x'.repeat(256)], ['ü'.repeat(128)], [7], [null]])('of a group: %j', async group => {
    const error = await refusal(group, {})
    expect(error.code).toBe('ERR_TUTTI_OPTION')
    expect(error.message).toContain('group name')
  })

  test.each([[''], ['x'.repeat(256)], ['ü'.repeat(128)], [7], [null]])('of a member: %j', async name => {
    const error = await refusal('orders', { name })
    expect(error.code).toBe('ERR_TUTTI_OPTION')
    expect(error.message).toContain('name')
  })

  test('with the reason', async () => {
    expect((await refusal('orders', { name: 'half \ud800' })).message).toContain('incomplete character')
    expect((await refusal('orders', { name: null })).message).toMatch(/not null$/)
    expect((await refusal('orders', [])).message).toMatch(/not an array$/)
  })
})

test.each<object>([
  ...['', ' '.repeat(20), 'hunter2', [], ['long enough to be a secret', 'hunter2'], new Uint8Array(15), null, 7].map(
    secret => ({ secret }),
  ),
  { plaintext: 'send' },
])('a bad secret is refused without being quoted: %o', async options => {
  const { code, message } = await refusal('orders', options)
  expect(code).toBe('ERR_TUTTI_OPTION')
  expect(message).toContain('tutti key --secret')
  expect(message).not.toMatch(/hunter2|long enough/)
})

test.each<[JoinOptions['peers'], string]>([
  ['a:1, b:2', 'a 1, b 2'],
  [['a:1', ' b:2 ', ''], 'a 1, b 2'],
  ['\ufeffa\r\nb;\u00a010.0.0.1,\n', 'a 9000, b 9000, 10.0.0.1 9000'],
  ['[fd00::1]:1 [fd00::2] fe80::3%eth0', 'fd00::1 1, fd00::2 9000, fe80::3%eth0 9000'],
  [[{ address: ' a', port: 1 }], 'a 1'],
  [Buffer.from('a:1\r\nb\r\n'), 'a 1, b 9000'],
  [Buffer.from('\ufeffa:1\r\n', 'utf16le'), 'a 1'],
  ['# the servers, by rack\na # rack 1\n#b\nc:2#spare', 'a 9000, c 2'],
  ['["a", "[fd00::1]:1", {"address": "b", "port": "2"}]', 'a 9000, fd00::1 1, b 2'],
  [Buffer.from('\ufeff[\n  "a" # rack 1\n]\n'), 'a 9000'],
  ['192.168.001.007:1 10.0.0.099', '192.168.1.7 1, 10.0.0.99 9000'],
  ['127.1:1', '127.0.0.1 1'],
])('peers may be written as %j', (given, expected) => {
  const { peers } = checkOptions('shop', { peers: given, port: 9000 })
  expect((peers as Endpoint[]).map(({ address, port }) => `${address} ${port}`).join(', ')).toBe(expected)
})

test('a function may return the bytes of a file of peers', async () => {
  const { peers } = checkOptions('shop', { peers: () => Buffer.from('a:1 # rack 1') })
  expect(await (peers as (signal: AbortSignal) => unknown)(new AbortController().signal)).toEqual([
    { address: 'a', port: 1 },
  ])
})

test.each([
  ['192.168.001.010', /may mean 192.168.1.10, .* octal, 192.168.1.8: remove the leading zeros/],
  ['0177.0.0.1', /form of 127.0.0.1: write/],
  ['0x7f000001', /form of 127.0.0.1: write/],
  ['10.1.7', /form of 10.1.0.7: write the address as four decimal numbers/],
])('the address %s is refused', async (given, problem) => {
  const uses = [{ peers: [given] }, { peers: [{ address: given, port: 1 }] }, { interface: given }, { address: given }]
  for (const options of uses)
    expect(await refusal('shop', options)).toMatchObject({
      code: 'ERR_TUTTI_OPTION',
      message: expect.stringMatching(problem),
    })
})

test.each<[given: object, clean: JoinOptions]>([
  [
    { port: '7475\r', servers: '3', votersMax: '5', quorumMin: '2' },
    { port: 7475, servers: 3, votersMax: 5, quorumMin: 2 },
  ],
  [
    { address: '239.001.002.003', ttl: '2' },
    { address: '239.1.2.3', ttl: 2 },
  ],
  [
    { failureTimeoutMs: '8s', log: { dir: 'a' } },
    { failureTimeoutMs: 8_000, log: { dir: 'a' } },
  ],
  [{ slowMember: { afterMs: '1.1s', then: 'exclude' } }, { slowMember: { afterMs: 1_100, then: 'exclude' } }],
  [
    { log: { dir: 'a', checkpointBytes: '1 MiB', timeoutMs: 'Infinity' } },
    { log: { dir: 'a', checkpointBytes: 1_048_576, timeoutMs: Number.POSITIVE_INFINITY } },
  ],
  [
    { bytesPerSecondMax: '40Mbit', packetBytes: '9kB' },
    { bytesPerSecondMax: 5_000_000, packetBytes: 9_000 },
  ],
  [
    { limits: { messageBytesMax: '1kiB', memoryShareMax: '60%' } },
    { limits: { messageBytesMax: 1_024, memoryShareMax: 0.6 } },
  ],
])('options may be text, as from the environment: %j', (given, clean) => {
  expect(checkOptions('shop', given)).toEqual(checkOptions('shop', clean))
})

test.each(['', '# none', '[]', '[7475]', '["a",]', 'a 7475', 'a: 7475', '""', 'a\u200b', '::1:7475'])(
  'the peers %j are refused',
  peers => {
    expect(() => checkOptions('shop', { peers })).toThrow(/peers/)
  },
)
