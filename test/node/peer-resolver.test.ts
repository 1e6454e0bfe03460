import type { JoinOptions, PeerList, PeersFunction } from 'tutti'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { PeerResolver, type PeerResolverOptions } from '../../src/node/addresses/peer-resolver.js'
import { checkOptions } from '../../src/runtime/options.js'
import { fakeDns } from './fake-dns.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

const pass = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1_000)

/** A resolver whose port opens as soon as it has addresses. */
function start(peers: JoinOptions['peers'], options: Partial<PeerResolverOptions> = {}) {
  const member = {
    /** The endpoints to which the port sends; undefined: it is not open. */
    peers: undefined as string | undefined,
    error: undefined as unknown,
    waits: [] as string[],
    warnings: [] as string[],
  }
  const resolver = new PeerResolver({
    peers: checkOptions('shop', { peers }).peers!,
    onDelayed: remedy => member.waits.push(remedy),
    onUnresolved: problem => member.warnings.push(problem),
    ...options,
  })
  onTestFinished(() => resolver.close())
  const setPeers = (endpoints: typeof resolver.endpoints) => {
    member.peers = endpoints.map(({ address, port }) => (port === 7475 ? address : `${address}:${port}`)).join(' ')
  }
  resolver.first().then(
    () => {
      setPeers(resolver.endpoints)
      resolver.follow({ endpoint: { address: '10.0.0.1', port: 7475 }, setPeers })
    },
    error => {
      member.error = error
    },
  )
  return Object.assign(member, { resolver })
}

describe('the first addresses', () => {
  test('are awaited, with one report after two seconds that names each host', async () => {
    const { records } = fakeDns({ b: 'EAI_AGAIN' })
    const member = start('a, b')
    await pass(1)
    expect(member.waits).toEqual([])
    await pass(1)
    expect(member.waits).toEqual([expect.stringMatching(/"a" cannot be found \(ENOTFOUND\).*"b" .* \(EAI_AGAIN\)/)])
    await pass(60)
    expect(member).toMatchObject({ peers: undefined, waits: { length: 1 }, warnings: [] })
    records.a = ['10.0.0.1', '10.0.0.2']
    await pass(1)
    expect(member.peers).toBe('10.0.0.1 10.0.0.2')
  })

  test('include those of a slow name, which may be the running group', async () => {
    const slow = Promise.withResolvers<string[]>()
    fakeDns({ slow: slow.promise })
    const member = start('10.0.0.1, slow')
    await pass(5)
    expect(member).toMatchObject({ peers: undefined, waits: [expect.stringMatching(/"slow" .* no answer yet/)] })
    slow.resolve(['10.0.0.2'])
    await pass(0)
    expect(member.peers).toBe('10.0.0.1 10.0.0.2')
  })

  test('are not awaited after the signal', async () => {
    fakeDns({})
    const stop = new AbortController()
    const member = start('a', { signal: stop.signal })
    await pass(3)
    stop.abort()
    await pass(0)
    expect(member.error).toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
    expect(vi.getTimerCount()).toBe(0)
  })
})

describe('a name', () => {
  test('is looked up every second while the member is alone, and every ten in a settled view', async () => {
    const { lookup } = fakeDns({ a: ['10.0.0.1'] })
    const { resolver } = start('a:1, a:2, 10.0.0.3')
    const lookupsIn = async (seconds: number) => {
      lookup.mockClear()
      await pass(seconds)
      return lookup.mock.calls.length
    }
    expect(await lookupsIn(20)).toBe(20)
    resolver.onView(false)
    expect(await lookupsIn(15)).toBe(4)
    expect(await lookupsIn(100)).toBe(10)
    resolver.onView(false)
    expect(await lookupsIn(1)).toBe(1)
    resolver.close()
    expect(vi.getTimerCount()).toBe(0)
  })

  test('has one look-up pending in the process, which holds no other name up', async () => {
    const { records, lookup } = fakeDns({ a: ['10.0.0.1'], b: ['10.0.0.2'] })
    const members = [start('a, b'), start('a, b')]
    await pass(0)
    const slow = Promise.withResolvers<string[]>()
    Object.assign(records, { a: slow.promise, b: ['10.0.0.3'] })
    lookup.mockClear()
    await pass(60)
    expect(lookup.mock.calls.filter(([name]) => name === 'a')).toHaveLength(1)
    expect(members.map(({ peers }) => peers)).toEqual(['10.0.0.1 10.0.0.3', '10.0.0.1 10.0.0.3'])
    slow.resolve([])
  })

  test('keeps its addresses while DNS fails, with one warning for each long outage', { tags: 'slow' }, async () => {
    const { records } = fakeDns({ a: ['10.0.0.2'] })
    const member = start('a')
    for (const outages of [1, 2]) {
      await pass(2)
      records.a = 'EAI_AGAIN'
      await pass(25)
      expect(member.warnings).toHaveLength(outages - 1)
      await pass(600)
      expect(member).toMatchObject({ peers: '10.0.0.2', warnings: { length: outages } })
      records.a = ['10.0.0.2']
    }
  })

  test('loses its addresses when it has not existed for five seconds', async () => {
    const { records } = fakeDns({ a: ['10.0.0.1'], b: ['10.0.0.2'] })
    const member = start('a, b')
    await pass(0)
    delete records.b
    await pass(5)
    expect(member.peers).toBe('10.0.0.1 10.0.0.2')
    await pass(1)
    expect(member.peers).toBe('10.0.0.1')
  })

  test('that is mistyped among good ones is reported once', async () => {
    fakeDns({ a: ['10.0.0.1'] })
    const member = start('a, ndoe-2')
    await pass(2)
    const expected = { peers: '10.0.0.1', waits: [], warnings: [expect.stringContaining('"ndoe-2" cannot be found')] }
    expect(member).toMatchObject(expected)
    await pass(60)
    expect(member).toMatchObject(expected)
  })

  test('that appears with the other IP version is reported and left out', async () => {
    const { records } = fakeDns({ a: ['10.0.0.1'] })
    const member = start('a, b')
    await pass(0)
    Object.assign(records, { a: ['fd00::1', '10.0.0.3'], b: ['fd00::2'] })
    await pass(10)
    expect(member).toMatchObject({ peers: '10.0.0.3', warnings: [expect.stringContaining('"b" has no IPv4 address')] })
  })
})

test('addresses alone need no timer', async () => {
  const member = start('10.0.0.1, 10.0.0.2')
  await pass(0)
  expect([member.peers, vi.getTimerCount()]).toEqual(['10.0.0.1 10.0.0.2', 0])
})

describe('a function', () => {
  const down = () => {
    throw Object.assign(new Error('the API is down'), { code: 'ENOTFOUND' })
  }

  test.each<[PeerList, string]>([
    [' 10.0.0.1, a:9;\n', '10.0.0.1 10.0.0.2:9'],
    [['a', '10.0.0.3:9 10.0.0.4'], '10.0.0.2 10.0.0.3:9 10.0.0.4'],
    [[{ address: 'a', port: 9 }], '10.0.0.2:9'],
  ])('may return %j, at once or later', async (list, peers) => {
    fakeDns({ a: ['10.0.0.2'] })
    const members = [start(() => list), start(async () => list)]
    await pass(0)
    expect(members).toMatchObject([{ peers }, { peers }])
  })

  test('is followed, and names that it has dropped are not looked up any more', async () => {
    const { lookup } = fakeDns({ a: ['10.0.0.1'], b: ['10.0.0.2'] })
    let list = 'a'
    const member = start(() => list)
    await pass(0)
    list = 'b'
    await pass(1)
    expect(member.peers).toBe('10.0.0.2')
    lookup.mockClear()
    await pass(2)
    expect(lookup.mock.calls.map(([name]) => name)).toEqual(['b', 'b'])
  })

  test.each<[string, PeersFunction, string]>([
    ['throws', down, 'has failed: the API is down'],
    ['rejects without an error', () => Promise.reject(null), 'has failed: null'],
    ['returns an empty array', () => [], 'has returned no host'],
    ['returns an empty string', () => '', 'has returned no host'],
  ])('that %s at first is awaited', async (_, first, remedy) => {
    const peers = vi.fn(first)
    const member = start(peers)
    await pass(5)
    expect(member).toMatchObject({ peers: undefined, waits: [expect.stringContaining(remedy)] })
    peers.mockReturnValue('10.0.0.2')
    await pass(1)
    expect(member.peers).toBe('10.0.0.2')
  })

  test.each([undefined, 7475, {}, [undefined], [{ name: 'a', port: 1 }], 'http://a'])(
    'that returns %j at first is refused',
    async result => {
      const member = start(() => result as never)
      await pass(0)
      expect(member.error).toMatchObject({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining('peers') })
    },
  )

  test.each<[string, PeersFunction, string, string]>([
    ['throws', down, '10.0.0.2', 'the API is down'],
    ['returns nonsense', () => null as never, '10.0.0.2', 'must return a string, a Buffer or an array, not null'],
    ['hangs', () => new Promise(() => {}), '10.0.0.2', 'has not returned within 30 s'],
    ['returns no host', () => [], '', 'has returned no host'],
  ])('that later %s is reported once', async (_, later, peers, warning) => {
    const member = start(vi.fn(later).mockReturnValueOnce('10.0.0.2'))
    await pass(300)
    expect(member).toMatchObject({ peers, warnings: [expect.stringContaining(warning)] })
  })

  test('that hangs is cancelled after 30 s and called again, and cancelled when the port closes', async () => {
    const signals: AbortSignal[] = []
    const member = start(({ signal }) => {
      signals.push(signal)
      return signals.length === 2 ? '10.0.0.2' : new Promise(() => {})
    })
    await pass(29)
    expect(signals).toHaveLength(1)
    expect(member.waits).toEqual([expect.stringContaining('has not returned yet')])
    await pass(5)
    expect(member.peers).toBe('10.0.0.2')
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false, false])
    member.resolver.close()
    await pass(0)
    expect([signals[2].aborted, vi.getTimerCount()]).toEqual([true, 0])
  })
})
