import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { interfaceAddresses, namedInterface } from '../../src/node/addresses/interfaces.js'
import { FailureReports } from '../../src/node/network/failure-reports.js'
import { probe } from '../../src/node/network/probe.js'
import { NodeClock } from '../../src/node/process/node-clock.js'
import { NodeRandom } from '../../src/node/process/node-random.js'
import { freePort } from '../ports.js'
import { LOOPBACK } from './loopback.js'

describe('the clock of Node.js', () => {
  const clock = new NodeClock()
  afterEach(() => clock.disarm())

  const firing = (atMs: number) => new Promise<number>(resolve => clock.arm(atMs, () => resolve(clock.now())))

  it('never fires before the time it was armed for', async () => {
    for (const waitMs of [0, 0.3, 1, 2.5, 7]) {
      const atMs = clock.now() + waitMs
      expect(await firing(atMs)).toBeGreaterThanOrEqual(atMs)
    }
  })

  it('fires only for the time it was armed for last', async () => {
    const early = vi.fn()
    clock.arm(clock.now() + 1, early)
    const atMs = clock.now() + 12
    expect(await firing(atMs)).toBeGreaterThanOrEqual(atMs)
    expect(early).not.toHaveBeenCalled()
  })

  it('fires earlier when it is armed for an earlier time', () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    onTestFinished(() => void vi.useRealTimers())
    const fire = vi.fn()
    clock.arm(clock.now() + 60_000, fire)
    clock.arm(clock.now() + 2, fire)
    vi.advanceTimersByTime(2)
    expect(fire).toHaveBeenCalledOnce()
  })

  it('does not fire once disarmed', async () => {
    const fire = vi.fn()
    clock.arm(clock.now() + 1, fire)
    clock.disarm()
    // Timers fire in order, so the disarmed one would have fired before this one.
    const other = new NodeClock()
    await new Promise<void>(resolve => other.arm(other.now() + 3, resolve))
    expect(fire).not.toHaveBeenCalled()
  })

  it('can be armed again from its own callback', async () => {
    await firing(clock.now() + 1)
    await firing(clock.now() + 1)
  })

  it('runs deferred calls at the end of the turn of the event loop', async () => {
    const steps: string[] = []
    await new Promise<void>(resolve => {
      clock.defer(() => {
        steps.push('deferred')
        resolve()
      })
      queueMicrotask(() => steps.push('microtask'))
      steps.push('now')
    })
    expect(steps).toEqual(['now', 'microtask', 'deferred'])
  })
})

it('the random port returns 32 random bits', () => {
  const random = new NodeRandom()
  const drawn = Array.from({ length: 5000 }, () => random.next())
  expect(drawn.every(bits => Number.isInteger(bits) && bits >= 0 && bits < 2 ** 32)).toBe(true)
  expect(new Set(drawn).size).toBeGreaterThan(4990)
  for (let bit = 0; bit < 32; bit++) {
    const share = drawn.filter(bits => (bits >>> bit) & 1).length / drawn.length
    expect(Math.abs(share - 0.5), `bit ${bit}`).toBeLessThan(0.1)
  }
})

it('failed sends are reported at most once a second, and sends to closed ports never', () => {
  vi.useFakeTimers({ toFake: ['performance'] })
  onTestFinished(() => void vi.useRealTimers())
  const reported: Error[] = []
  const reports = new FailureReports(
    error => reported.push(error),
    () => '',
  )
  const failure = (code: string) => Object.assign(new Error(`send ${code}`), { code })
  for (let i = 0; i < 1000; i++) reports.add(failure('ECONNREFUSED'))
  expect(reported).toEqual([])
  for (let i = 0; i < 1000; i++) reports.add(failure('ENETUNREACH'))
  expect(reported).toHaveLength(1)
  expect(reported[0]).toMatchObject({ code: 'ERR_TUTTI_NETWORK', cause: { code: 'ENETUNREACH' } })
  vi.advanceTimersByTime(1000)
  reports.add(failure('ENETUNREACH'))
  expect(reported).toHaveLength(2)
  expect(reported[1].message).toContain('(1000 times)')
})

describe('the probe of the network', () => {
  it('reports that multicast works on loopback', { tags: 'slow' }, async () => {
    const { interfaces } = await probe({ interfaces: ['127.0.0.1'], port: freePort(), listenMs: 200 })
    expect(interfaces).toEqual([
      expect.objectContaining({
        interface: LOOPBACK,
        address: '127.0.0.1',
        multicast: true,
        heard: [],
        packetBytes: 1400,
      }),
    ])
  })

  it('lists other probes that run at the same time', { tags: 'slow' }, async () => {
    const options = { interfaces: ['127.0.0.1'], port: freePort(), listenMs: 500 }
    const reports = await Promise.all([probe(options), probe(options)])
    for (const { interfaces } of reports) expect(interfaces[0].heard).toHaveLength(1)
  })

  it('gives the reason why an interface does not work', async () => {
    const { interfaces } = await probe({ interfaces: ['nix0'] })
    expect(interfaces[0]).toMatchObject({ multicast: false, advice: [expect.stringContaining('"nix0"')] })
  })

  it.each([
    ['interface', { interface: '127.0.0.1' }],
    ['interfaces', { interfaces: 'lo' }],
    ['listenMs', { listenMs: Number.NaN }],
    ['port', { port: 0 }],
    ['address', { address: '10.0.0.1' }],
  ])('rejects a wrong option %s', async (name, options) => {
    const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(name) }
    await expect(probe(options as object)).rejects.toMatchObject(refusal)
  })
})

describe('the choice of an interface', () => {
  const refusal = (wanted: string, family: 4 | 6) => {
    try {
      return namedInterface(wanted, family, interfaceAddresses())
    } catch (error) {
      return (error as Error).message
    }
  }

  it('distinguishes an unknown address from one of the other IP version', () => {
    expect(refusal('203.0.113.7', 4)).toContain('No network interface has the name or address "203.0.113.7"')
    expect(refusal('127.0.0.1', 6)).toBe(
      "127.0.0.1 is an IPv4 address, but the group's address is IPv6: use the same IP version for both.",
    )
  })
})
