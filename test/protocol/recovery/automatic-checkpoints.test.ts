import { text } from 'node:stream/consumers'
import type { JoinOptions } from 'tutti'
import { expect, test, vi } from 'vitest'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings, guardedLogger } from '../../warnings/warnings.js'

allowWarnings('TUTTI_LOG_LARGE')

const log = { dir: 'log', checkpointBytes: 3_000 }

class SmallLogs extends LoggedWorld {
  override async spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    const application = await super.spawn(name, { log, ...options })
    await this.run(100)
    return application
  }

  sizes(name: string, extension: string): number[] {
    return [...this.disk(name, 'log').files].flatMap(([file, { length }]) => (file.endsWith(extension) ? [length] : []))
  }

  logBytes(name: string): number {
    return this.sizes(name, '.seg').reduce((sum, bytes) => sum + bytes)
  }

  async count(application: Application, writes: number): Promise<void> {
    const map = await this.openMap(application)
    for (let i = 0; i < writes; i++) await this.until(map.set('n', (map.get('n') ?? 0) + 1))
  }
}

const stateless = { state: undefined }

test.each([
  [1, 600],
  [50, 12],
])('the log of a map stays small over %d runs with %d writes each', { tags: 'slow' }, async (runs, writes) => {
  const world = new SmallLogs()
  for (let run = 0; run < runs; run++) {
    const a = await world.spawn('a', stateless)
    await world.count(a, writes)
    await world.until(a.group.leave())
    expect(world.logBytes('a')).toBeLessThan(20_000)
  }
  expect((await world.openMap(await world.spawn('a', stateless))).get('n')).toBe(600)
  expect(world.warnings).toEqual([])
})

test('a program without `state` keeps the messages that follow a checkpoint, also through a witness', {
  tags: 'slow',
}, async () => {
  const world = new SmallLogs()
  const a = await world.spawn('a', stateless)
  await world.spawn('w', { ...stateless, witness: true, logger: guardedLogger() })
  await world.count(a, 100)
  expect(world.sizes('a', '.state')).not.toEqual([])
  await world.fill(a)
  expect(world.warnings).toEqual([expect.stringMatching(/^\w TUTTI_LOG_LARGE.*option `state`/)])
  await world.until(a.group.leave())
  expect(a.texts).toHaveLength(150)
  for (const name of ['b', 'a']) expect((await world.spawn(name, stateless)).texts).toEqual(a.texts)
})

test('a state replaces its messages, and is carried over while only a map changes', { tags: 'slow' }, async () => {
  const world = new SmallLogs()
  const a = await world.spawn('a')
  await world.fill(a, 10)
  await world.count(a, 500)
  expect(world.logBytes('a')).toBeLessThan(20_000)
  world.cutPower('a')
  for (const name of ['a', 'b']) expect((await world.spawn(name)).texts).toEqual(a.texts)
  expect((await world.spawn('c', stateless)).errors).toMatchObject([{ code: 'ERR_TUTTI_REPLAY_INCOMPLETE' }])
})

test('a large state is written again only when the log has grown by its size, also after a restart', async () => {
  const world = new SmallLogs()
  const state = { snapshot: vi.fn(() => 'x'.repeat(50_000)), restore: () => {} }
  const calls = []
  for (let run = 0; run < 3; run++) {
    const a = await world.spawn('a', { state })
    await world.fill(a, 80)
    await world.until(a.group.leave())
    calls.push(state.snapshot.mock.calls.length)
  }
  expect(calls).toEqual([1, 1, 2])
})

test('a program that has passed its own state is not asked for a snapshot, also after a restart', {
  tags: 'slow',
}, async () => {
  const world = new SmallLogs()
  const state = { snapshot: vi.fn(() => ''), restore: () => {} }
  const a = await world.spawn('a', { state })
  await world.until(a.group.checkpoint({ data: '[]', index: 0 }))
  await world.fill(a, 30)
  await world.until(a.group.leave())
  await world.fill(await world.spawn('a', { state }))
  expect(state.snapshot).not.toHaveBeenCalled()
  expect(world.warnings).toEqual([expect.stringMatching(/^\w TUTTI_LOG_LARGE.* by [1-9]\d*\.\d kB .*more often/)])
})

test.each([
  ['throws', { snapshot: () => Promise.reject(new Error('no ink')) }, /^\w TUTTI_CHECKPOINT_FAILED.*no ink/],
  ['returns nothing', { snapshot: () => undefined as never }, /^\w TUTTI_CHECKPOINT_FAILED.*undefined/],
  ['never returns', { snapshot: () => new Promise<string>(() => {}) }, /^\w TUTTI_LOG_LARGE/],
  ['is for manual use', { snapshot: () => '[]', manualCheckpoints: true }, /^\w TUTTI_LOG_LARGE/],
])('a snapshot that %s costs no message, and causes one warning', { tags: 'slow' }, async (_, state, warning) => {
  allowWarnings('TUTTI_CHECKPOINT_FAILED')
  const world = new SmallLogs()
  const a = await world.spawn('a', { state: { ...state, restore: () => {} } })
  await world.fill(a)
  await world.until(a.group.leave())
  expect([...a.errors, ...world.warnings]).toEqual([expect.stringMatching(warning)])
  expect((await world.spawn('a')).texts).toHaveLength(150)
})

test('a checkpoint waits for a reader that begins late and applies each message slowly', { tags: 'slow' }, async () => {
  const world = new SmallLogs()
  const a = await world.spawn('a', { log: { ...log, checkpointBytes: Number.POSITIVE_INFINITY } })
  await world.fill(a, 40)
  const texts: string[] = []
  const state = { snapshot: () => JSON.stringify(texts), restore: text }
  const b = await world.join('orders', { name: 'b', packetBytes: 512, log, state })
  await world.fill(a, 20)
  expect(world.sizes('b', '.state')).toEqual([])
  void (async () => {
    for await (const event of b) {
      await world.sleep(3)
      if (event.type === 'message') texts.push(event.text())
    }
  })()
  await world.fill(a)
  await world.run(1_000)
  expect(world.sizes('b', '.state')).not.toEqual([])
  await world.until(b.leave())
  expect((await world.spawn('b')).texts).toEqual(a.texts)
})

test('a state that only another member has open does not pin the log', { tags: 'slow' }, async () => {
  const world = new SmallLogs()
  const a = await world.spawn('a', { ...stateless, log: { dir: 'log' } })
  await world.spawn('b', stateless)
  const replica = await world.until(a.group.replicate('sum', { initial: () => 0, apply: (sum, n) => sum + n }))
  for (let i = 0; i < 200; i++) await world.until(replica.send(1))
  expect(world.warnings).toEqual([])
  expect(world.sizes('b', '.state')).not.toEqual([])
})
