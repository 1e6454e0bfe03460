import type { JoinOptions } from 'tutti'
import { lock } from 'tutti/lock'
import { expect, test } from 'vitest'
import { loadRelease } from '../../../src/sim/release.js'
import { buildRelease, hasRelease } from '../../compat/release.js'
import { type Application, namesIn } from '../../setup/logged-world.js'
import { casesInCi } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { GUEST, MajorityWorld } from './world.js'

/** Three servers and the clients x, y and z. */
class Deployment extends MajorityWorld {
  readonly apps: Record<string, Application> = {}

  static async start(options: JoinOptions = {}): Promise<Deployment> {
    const world = new Deployment({ packetBytes: 1_400, receiveBufferBytes: 4 << 20 })
    const servers = await world.found(undefined, { failureTimeoutMs: 3_000, ...options })
    for (const app of servers) world.apps[app.group.self.name] = app
    for (const name of 'xyz') world.apps[name] = await world.spawn(name, GUEST)
    await world.run(2_000)
    return world
  }

  /** Expects that b keeps a lock, and that none of its 200 writes a second waits, until `act` is done. */
  async expectUndisturbed(act: () => Promise<unknown>): Promise<void> {
    const map = await this.openMap(this.apps.b)
    const held = new Promise<AbortSignal>(resolve =>
      lock(this.apps.b.group, 'printer', ({ signal }) => new Promise(() => resolve(signal))),
    )
    const signal = await this.until(held)
    const waits: Promise<number>[] = []
    let isDone = false
    const write = async () => {
      for (; !isDone; await this.sleep(5)) waits.push(this.timeOf(map.set('pears', 1)))
    }
    void write()
    await this.until(act())
    isDone = true
    expect(Math.max(...(await this.until(Promise.all(waits))))).toBeLessThan(200)
    expect(signal.aborted).toBe(false)
    expect(Object.values(this.apps).flatMap(({ errors }) => errors)).toEqual([])
  }

  async timeOf(call: Promise<unknown>): Promise<number> {
    const fromMs = this.nowMs
    await call
    return this.nowMs - fromMs
  }

  /** For ten seconds, x or y is always stalled. */
  stallInTurn(): void {
    for (let i = 0; i < 25; i++) this.at(this.nowMs + 400 * i, () => this.pause('xy'[i % 2], 600))
  }
}

const STALLS = [
  { stalled: 'x', ms: 1_500, changed: 'new' },
  { stalled: 'x', ms: 2_800, changed: 'z' },
  { stalled: 'x', ms: 2_800, changed: 'a' },
  { stalled: 'x', ms: 2_800, changed: 'c' },
  { stalled: 'c', ms: 2_800, changed: 'new' },
  { stalled: 'c', ms: 2_800, changed: 'z' },
  { stalled: 'x', ms: 8_000, changed: 'new' },
  { stalled: 'x', ms: 8_000, changed: 'z' },
  { stalled: 'x', ms: 2_800, changed: 'new', votersMax: 3 },
  { stalled: 'x', ms: 8_000, changed: 'z', votersMax: 3 },
  { stalled: 'z', ms: 8_000, changed: 'y', votersMax: 3 },
]

test.each(casesInCi(STALLS, [1, 2, 4, 7, 10]))(
  'a join or leave in a stall stops nothing: %o (M7)',
  { tags: 'slow' },
  async stall => {
    const { stalled, ms, changed, votersMax } = stall
    const world = await Deployment.start({ votersMax })
    await world.expectUndisturbed(() => {
      world.pause(stalled, ms)
      return changed === 'new' ? world.spawn(changed, GUEST) : world.apps[changed].group.leave()
    })
    expect(namesIn(world.apps.b).includes(changed)).toBe(changed === 'new')
  },
)

test('an early answer does not count after another stall, and the joiner learns whom it waits for (M7)', {
  tags: 'slow',
}, async () => {
  const world = await Deployment.start()
  await world.expectUndisturbed(() => {
    world.pause('x', 600)
    world.at(world.nowMs + 300, () => world.pause('y', 2_300))
    return world.spawn('new', GUEST)
  })
  expect(world.waits.new).toMatchObject({ reason: 'view-change', members: ['y'] })
})

test('a distant member does not keep a joiner waiting (M7)', { tags: 'slow' }, async () => {
  const world = await Deployment.start()
  world.distance('x', 100)
  expect(await world.timeOf(world.spawn('new', GUEST))).toBeLessThan(1_000)
})

test('a joiner waits no longer than the failure timeout for the ballot (M7)', { tags: 'slow' }, async () => {
  const world = await Deployment.start()
  world.stallInTurn()
  expect(await world.timeOf(world.spawn('new', GUEST))).toBeLessThan(4_000)
})

test('a leave ends well, however long the failure timeout is (M7)', { tags: 'slow' }, async () => {
  const world = await Deployment.start({ failureTimeoutMs: 30_000 })
  world.stallInTurn()
  expect(await world.until(world.timeOf(world.apps.z.group.leave()))).toBeLessThan(4_500)
  expect(world.apps.z.errors).toEqual([])
})

test.each([{}, { votersMax: 3 }])(
  'the exclusion of a dead client during a stall stops nothing: %o (M7)',
  { tags: 'slow' },
  async options => {
    const world = await Deployment.start(options)
    await world.expectUndisturbed(() => {
      world.crash('z', { isSilent: true })
      world.at(world.nowMs + 2_500, () => world.pause('x', 2_000))
      return world.sleep(6_000)
    })
    expect(namesIn(world.apps.b)).not.toContain('z')
    expect(namesIn(world.apps.b)).toContain('x')
  },
)

test('the exclusion of a client waits for two rounds at most (M7)', { tags: 'slow' }, async () => {
  const world = await Deployment.start()
  world.stallInTurn()
  world.crash('z')
  expect(await world.timeOf(world.runUntil(() => !namesIn(world.apps.b).includes('z')))).toBeLessThan(2_500)
})

test('the exclusion of a server does not wait (M7)', { tags: 'slow' }, async () => {
  const world = await Deployment.start()
  world.stallInTurn()
  world.crash('a')
  expect(await world.timeOf(world.runUntil(() => !namesIn(world.apps.b).includes('a')))).toBeLessThan(1_000)
})

test('a client that returns during the roll call stays, and nobody is awaited (M7)', { tags: 'slow' }, async () => {
  const world = await Deployment.start()
  const { id } = world.apps.b.group.view
  await world.expectUndisturbed(() => {
    world.pause('z', 3_600)
    world.at(world.nowMs + 2_500, () => world.pause('x', 2_000))
    return world.sleep(6_000)
  })
  expect(world.apps.b.group.view.id).toBe(id)
})

test('a server that the group needs for its writes does not wait (M7)', async () => {
  const world = await Deployment.start({ quorumMin: 3 })
  await world.until(world.apps.c.group.leave())
  world.stallInTurn()
  expect(await world.timeOf(world.spawn('c'))).toBeLessThan(2_500)
})

test.runIf(hasRelease())(
  'a client of the previous release joins and leaves during stalls (M7)',
  { tags: 'slow' },
  async () => {
    allowWarnings('TUTTI_WAITING')
    const world = await Deployment.start()
    const { openGroup } = await loadRelease(buildRelease())
    await world.expectUndisturbed(async () => {
      world.pause('x', 2_500)
      const old = await world.start('orders', { name: 'old', voter: false, receive: false }, openGroup)
      await world.sleep(500)
      world.pause('x', 1_400)
      await old.leave()
    })
  },
)
