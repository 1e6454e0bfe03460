import type { Group } from 'tutti'
import { Simulation } from 'tutti/sim'
import { beforeEach, expect, test } from 'vitest'
import { Board, type News } from '../../../src/cli/draw/board.js'
import type { DrawingChange } from '../../../src/cli/draw/drawing.js'
import { SeededRandom } from '../../../src/sim/random.js'

let sim: Simulation
beforeEach(() => {
  sim = new Simulation({ seed: 7 })
})

/** A member with the page of one person, which sends changes until the drawing has them. */
class Desk {
  readonly group: Group
  readonly board: Board
  readonly id: string
  /** What the page has received. */
  readonly news: News[] = []
  #sent = 0
  #last = Promise.resolve()

  constructor(group: Group, board: Board) {
    this.group = group
    this.board = board
    this.id = Buffer.from(group.self.name.padEnd(8)).toString('hex')
    board.on('news', news => this.news.push(news))
    board.enter({ id: this.id, name: group.self.name })
  }

  static async open(name: string): Promise<Desk> {
    const group = await sim.join('party', { name, partition: 'continue' })
    return new Desk(group, await sim.until(Board.open(group)))
  }

  send(...changes: DrawingChange[]): Promise<void> {
    const first = this.#sent + 1
    this.#sent += changes.length
    const send = async (): Promise<void> => {
      const isDone = await this.board.change({ by: this.id, first, changes }).catch(() => send())
      expect(isDone).not.toBe(false)
    }
    this.#last = this.#last.then(send)
    return this.#last
  }

  change(...changes: DrawingChange[]): Promise<void> {
    return sim.until(this.send(...changes))
  }

  /** Number of the last change. */
  get sent(): number {
    return this.#sent
  }

  draw(...xs: number[]): Promise<void> {
    return this.change(...xs.map(x => ({ colour: 1, width: 20, points: [x, 5] })))
  }

  /** The first coordinate of each stroke. */
  get drawn(): number[] {
    const whole = this.board.news.find(news => 'drawing' in news)!
    return whole.drawing.strokes.map(({ points }) => points[0])
  }

  /** The people whom the page names. */
  get people(): string[] {
    const all = this.board.news.find(news => 'members' in news)!
    return all.members.map(({ name, people }) => `${name}: ${people.map(each => each.name).join(' ')}`)
  }
}

const haveAll = (desks: readonly Desk[], xs: readonly number[]) =>
  sim.runUntil(() => desks.every(({ drawn }) => drawn.toSorted((a, b) => a - b).join() === xs.join()))

test('a late member has the drawing and knows the people, also after a crash', { tags: 'slow' }, async () => {
  const [ann, ben] = [await Desk.open('ann'), await Desk.open('ben')]
  await ann.draw(1, 2)
  await ben.draw(3)
  const cem = await Desk.open('cem')
  expect(cem.drawn).toEqual([1, 2, 3])
  const all = ['ann: ann', 'ben: ben', 'cem: cem']
  await sim.runUntil(() => [ann, ben, cem].every(({ people }) => people.join() === all.join()))
  sim.crash('ann')
  await sim.runUntil(() => [ben, cem].every(({ people }) => people.length === 2))
  expect([ben.drawn, cem.drawn]).toEqual([
    [1, 2, 3],
    [1, 2, 3],
  ])
})

test('two whiteboards that were begun apart become one with all strokes', async () => {
  const heal = sim.partition(['ann'], ['ben', 'cem'])
  const desks = [await Desk.open('ann'), await Desk.open('ben'), await Desk.open('cem')]
  await desks[0].draw(1, 2)
  await desks[1].draw(3)
  await desks[2].draw(4)
  heal()
  await haveAll(desks, [1, 2, 3, 4])
  await sim.runUntil(() => desks.every(({ people }) => people.every(each => /^(\w+): \1$/.test(each))))
  expect(desks[1].drawn).toEqual(desks[0].drawn)
  expect(desks[2].drawn).toEqual(desks[0].drawn)
})

test('both sides of a cut network draw on, and what each has removed stays removed', { tags: 'slow' }, async () => {
  const desks = [await Desk.open('ann'), await Desk.open('ben'), await Desk.open('cem')]
  const [ann, ben, cem] = desks
  await ann.draw(1, 2)
  await ben.draw(3, 4)
  const heal = sim.partition(['ann', 'ben'], ['cem'])
  await cem.draw(5)
  await ben.change({ undo: 1 })
  await ann.draw(6)
  expect(cem.drawn).toEqual([1, 2, 3, 4, 5])
  expect(cem.news).toContainEqual({ waiting: expect.arrayContaining(['ann', 'ben']) })
  heal()
  await haveAll(desks, [1, 2, 4, 5, 6])
  await cem.draw(7)
  await haveAll(desks, [1, 2, 4, 5, 6, 7])
})

test('a clear on one side of a cut removes only the strokes that its page has seen', async () => {
  const desks = [await Desk.open('ann'), await Desk.open('ben'), await Desk.open('cem')]
  const [ann, ben, cem] = desks
  await ann.draw(1, 2)
  await ben.draw(3)
  const heal = sim.partition(['ann', 'ben'], ['cem'])
  await ben.draw(4)
  const seen = [
    [ann.id, 1],
    [ben.id, 1],
    [cem.id, 1],
  ] as const
  const clear = (): Promise<void> => cem.board.clear(seen).catch(clear)
  await sim.until(clear())
  expect(cem.drawn).toEqual([2])
  heal()
  await haveAll(desks, [2, 4])
})

test('strokes under way reach the other pages, and malformed messages change nothing', { tags: 'slow' }, async () => {
  const [ann, ben] = [await Desk.open('ann'), await Desk.open('ben')]
  await ann.draw(1)
  const errors: unknown[] = []
  ben.group.on('error', error => errors.push(error))
  const bad = ['', '{', 'null', '[]', '{"live":7}', '{"people":[{}]}', '{"people":{"length":1}}', '{"live":{"at":-1}}']
  for (const text of bad) await sim.until(ann.group.channel('draw').send(text))
  const eve = await sim.join('party', { name: 'eve', partition: 'continue' })
  const replica = await sim.until(eve.replicate('drawing', { initial: () => null, apply: () => undefined }))
  const strange = [null, {}, { merge: 7 }, { merge: { strokes: [{}], numbers: new Map() } }, { by: ann.id, first: 9 }]
  for (const change of strange) await sim.until(replica.send(change))
  const live = { by: ann.id, n: 2, at: 0, colour: 1, width: 20, points: [7, 7] }
  ann.board.show(live)
  await sim.runUntil(() => ben.news.some(news => 'live' in news))
  expect(ben.news.filter(news => 'live' in news)).toEqual([{ live }])
  await ann.draw(2)
  await haveAll([ann, ben], [1, 2])
  expect(errors).toEqual([])
})

test.each([1, 2, 3, 4])(
  'no stroke is lost and none returns, whatever the network does (seed %d)',
  { tags: 'slow' },
  async seed => {
    sim = new Simulation({ seed, loss: 0.02 })
    const random = new SeededRandom(seed)
    const desks: Desk[] = []
    for (const name of ['ann', 'ben', 'cem', 'dan']) desks.push(await Desk.open(name))
    const sides = [['ann'], ['ben'], ['ann', 'ben'], ['ann', 'dan']]
    const expected: number[] = []
    const sends: Promise<void>[] = []
    for (let x = 1; x <= 60; x++) {
      const desk = desks[random.below(desks.length)]
      sends.push(desk.send({ colour: 1, width: 20, points: [x, 5] }))
      if (random.chance(0.3)) sends.push(desk.send({ undo: desk.sent }))
      else expected.push(x)
      if (random.chance(0.3)) sim.heal()
      if (random.chance(0.3)) sim.partition(sides[random.below(sides.length)])
      await sim.run(random.chance(0.3) ? 4_000 : 200)
    }
    sim.heal()
    await sim.until(Promise.all(sends))
    await haveAll(desks, expected)
  },
)
