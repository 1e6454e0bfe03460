import type { Group, JoinOptions, Replica } from 'tutti'
import { expect, test } from 'vitest'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const COUNTER = { initial: () => 0, apply: (count: number) => count + 1 }

/** Two servers and a witness, whose logs are due for a checkpoint after 3 KB. */
class Witnessed extends LoggedWorld {
  override spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    const role = name === 'w' ? { witness: true, state: undefined } : {}
    return super.spawn(name, { log: { dir: 'log', checkpointBytes: 3_000 }, quorumMin: 2, ...options, ...role })
  }

  async startAll(options?: JoinOptions): Promise<Application[]> {
    const members = await Promise.all(['a', 'b', 'w'].map(name => this.spawn(name, options)))
    await this.run(2_000)
    return members
  }

  counter({ group }: { group: Group }): Promise<Replica<number, string>> {
    return this.until(group.replicate<number, string>('visits', COUNTER))
  }

  async count(counter: Replica<number, string>, times: number): Promise<void> {
    for (let i = 0; i < times; i++) await this.until(counter.send('x'.repeat(300)))
  }

  bytes(name: string, extension: string): number {
    const files = [...this.disk(name, 'log').files].filter(([file]) => file.endsWith(extension))
    return files.reduce((sum, [, { length }]) => sum + length, 0)
  }
}

test.each([{ servers: 3, quorumMin: undefined }, ...[{}]])(
  'with %j a witness trims its log, and alone supplies a custom state, a map and the `state`',
  { tags: 'slow' },
  async options => {
    const world = new Witnessed()
    const [a, b] = await world.startAll(options)
    const [counter] = [await world.counter(a), await world.counter(b)]
    await world.until((await world.openMap(a)).set('pears', 7))
    // b falls behind, so that only the witness has the rest when a is gone.
    world.crash('b')
    await world.fill(a, 20)
    await world.count(counter, 100)
    expect(world.bytes('w', '.seg')).toBeLessThan(25_000)
    expect(world.warnings).toEqual([])

    await world.until(a.group.leave())
    await world.run(500)
    world.cutPower('w')
    const [again] = await Promise.all(['b', 'w'].map(name => world.spawn(name, options)))
    await world.run(100)
    expect(again.texts).toEqual(a.texts)
    expect((await world.counter(again)).state).toBe(100)
    expect((await world.openMap(again)).get('pears')).toBe(7)
  },
)

test('a checkpoint passes a small limit for messages', { tags: 'slow' }, async () => {
  const world = new Witnessed()
  const [a] = await world.startAll({ limits: { messageBytesMax: 1_024 } })
  for (let i = 0; i < 20; i++)
    await world.until(a.group.replicate(`a state with a long name ${i}`.padEnd(60), COUNTER).then(it => it.send(0)))
  await world.fill(a, 100)
  expect(world.bytes('w', '.state')).toBeGreaterThan(3_000)
  expect(a.errors).toEqual([])
})

test('a witness asks the next server if one has no checkpoint', { tags: 'slow' }, async () => {
  const world = new Witnessed()
  const never = { log: { dir: 'log', checkpointBytes: Number.POSITIVE_INFINITY }, quorumMin: 1 }
  const [a, b] = [await world.spawn('a', never), await world.spawn('b'), await world.spawn('w')]
  const [counter] = [await world.counter(a), await world.counter(b)]
  await world.count(counter, 100)
  expect(world.bytes('a', '.seg')).toBeGreaterThan(35_000)
  expect(world.bytes('w', '.seg')).toBeLessThan(25_000)
})

test('a witness warns if no server has one', { tags: 'slow' }, async () => {
  allowWarnings('TUTTI_LOG_LARGE')
  const world = new Witnessed()
  const a = await world.spawn('a', { log: { dir: 'log', checkpointBytes: Number.POSITIVE_INFINITY }, quorumMin: 1 })
  await world.spawn('w')
  await world.fill(a)
  expect(world.warnings).toEqual([expect.stringMatching(/^w TUTTI_LOG_LARGE.*checkpoints of a server/)])
})

test('a witness stores nothing of a checkpoint whose server crashes while it sends it', async () => {
  const world = new Witnessed({ bytesPerMs: 2_000 })
  const state = { snapshot: () => 'x'.repeat(400_000), restore: () => {} }
  const [a, b, w] = await world.startAll({ state })
  const [senior, junior] = w.group.view.members
    .filter(({ name }) => name !== 'w')
    .map(({ name }) => (name === 'a' ? a : b))
  const filling = (async () => {
    while (world.bytes('w', '.state') === 0) await junior.group.send('x'.repeat(200)).then(() => world.sleep(10))
  })()
  await world.runUntil(() => world.bytes('w', '.tmp') > 0)
  world.crash(senior.group.self.name)
  await world.until(filling)
  expect(world.bytes('w', '.state')).toBeGreaterThan(400_000)
  expect([world.warnings, w.errors]).toEqual([[], []])
})
