import type { JoinOptions, RemovedMessages } from 'tutti'
import { describe, expect, test } from 'vitest'
import { openBackup } from '../../../src/log/backup/reader.js'
import { SimFile } from '../../../src/sim/sim-file.js'
import { type Application, LoggedWorld } from '../../setup/logged-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

allowWarnings('TUTTI_MESSAGES_REMOVED')

type Copy = ReadonlyMap<string, Uint8Array>

/** Servers whose disks can be copied and put back. */
class Copied extends LoggedWorld {
  readonly removals: RemovedMessages[] = []
  readonly #options: JoinOptions

  constructor(options: JoinOptions) {
    super()
    this.#options = options
  }

  override async spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    const application = await super.spawn(name, { ...this.#options, ...options })
    application.group.on('recovered', ({ removed }) => removed && this.removals.push(removed))
    return application
  }

  copy(name: string): Copy {
    return new Map([...this.disk(name, 'log').files].map(([file, content]) => [file, content.read(0, content.length)]))
  }

  putBack(name: string, copy: Copy): void {
    this.disk(name, 'log').link(files => {
      files.clear()
      for (const [file, bytes] of copy) files.set(file, new SimFile()).get(file)!.write(bytes, 0)
    })
  }

  /** a has what `today` writes. b and c restart from copies without it, and write 'tomorrow'. */
  async restoreTwo(today: (a: Application) => Promise<void>): Promise<Application> {
    const [a] = await this.restart('a', 'b', 'c')
    await this.run(2_000)
    await this.confirm(a, 'yesterday')
    await this.run(500)
    const copies = [this.copy('b'), this.copy('c')]
    await today(a)
    await this.run(500)
    for (const name of 'abc') this.crash(name)
    this.putBack('b', copies[0])
    this.putBack('c', copies[1])
    const [b] = await this.restart('b', 'c')
    await this.confirm(b, 'tomorrow')
    return b
  }

  kept(name: string): string[] {
    return [...this.disk(name, 'log').files.keys()].filter(file => file.startsWith('removed'))
  }

  /** The bodies of the checkpoint and of the records in the newest file of a. */
  async keptText(): Promise<string> {
    const bytes = this.copy('a').get(this.kept('a').at(-1)!)!
    const { checkpoint, records } = await openBackup(
      (async function* () {
        yield bytes
      })(),
      'kept',
    )
    let text = ''
    for await (const chunk of checkpoint?.chunks ?? []) text += Buffer.from(chunk)
    for await (const { body } of records) text += Buffer.from(body)
    return text
  }
}

/** With the number of views that a restart takes. */
describe.each([
  [{ quorumMin: 2, expect: 2 }, 3],
  [{ servers: 3 }, 1],
])('with %j, the server that was not restored', (options, views) => {
  test('reports and keeps its newer messages', async () => {
    const world = new Copied(options)
    await world.restoreTwo(async a => {
      for (const text of ['today 1', 'today 2']) await world.confirm(a, text)
    })
    const [a] = await world.restart('a')
    expect(a.texts).toEqual(['yesterday', 'tomorrow'])
    const [{ first, last, file }] = world.removals
    expect([last - first + 1, file]).toEqual([2, `simulated/${world.kept('a')}`])
    expect(world.warnings).toEqual([
      expect.stringMatching(`^. TUTTI_MESSAGES_REMOVED: .* messages ${first} to ${last} .* kept in ${file}`),
    ])
    expect(await world.keptText()).toMatch(/yesterday.*today 1.*today 2/s)
  })

  test('does so after more views, whose ids the restored group uses again', { tags: 'slow' }, async () => {
    const world = new Copied(options)
    const b = await world.restoreTwo(async a => {
      for (let i = 0; i < views; i++) {
        if (i % 2 === 0)
          await world.spawn(`tool${i}`, {
            log: undefined,
            state: undefined,
            voter: false,
            servers: undefined,
            quorumMin: undefined,
          })
        else world.crash(`tool${i - 1}`)
        await world.run(1_000)
      }
      await world.confirm(a, 'today')
    })
    await world.fill(b, 10)
    const [a] = await world.restart('a')
    await world.runUntil(() => a.texts.length >= b.texts.length)
    expect(a.texts).toEqual(b.texts)
    expect(world.removals).toHaveLength(1)
    expect(await world.keptText()).toContain('today')
  })

  test('keeps those that only its checkpoint has', { tags: 'slow' }, async () => {
    const world = new Copied(options)
    await world.restoreTwo(async a => {
      await world.confirm(a, 'today')
      await world.until(a.group.checkpoint())
    })
    const [a] = await world.restart('a')
    expect(a.texts).toEqual(['yesterday', 'tomorrow'])
    expect(await world.keptText()).toContain('["yesterday","today"]')
  })
})

test('a member whose disk has no room for them says so, and joins', { tags: 'slow' }, async () => {
  // The attempt fills the disk for a moment, in which the log may write too.
  allowWarnings('TUTTI_DISK')
  const world = new Copied({ quorumMin: 2, expect: 2 })
  await world.restoreTwo(a => world.fill(a, 50))
  world.disk('a', 'log').bytesMax = [...world.copy('a').values()].reduce((sum, { length }) => sum + length, 9_000)
  const [a] = await world.restart('a')
  expect(a.texts).toEqual(['yesterday', 'tomorrow'])
  expect(world.removals).toMatchObject([{ file: null }])
  expect(world.warnings).toContainEqual(expect.stringMatching(/could not be kept: .*ENOSPC/))
  expect(world.kept('a')).toEqual([])
})

test('a log that is only old is replaced without a report', { tags: 'slow' }, async () => {
  const world = new Copied({ log: { dir: 'log', checkpointBytes: 3_000 } })
  const [a] = await world.startThree()
  await world.confirm(a, 'old')
  world.crash('c')
  await world.fill(a, 80)
  await world.confirm(a, 'new')
  // The others forget the view of c.
  for (const name of 'ab') world.crash(name)
  await world.restart('a', 'b')
  const [c] = await world.restart('c')
  expect(c.texts).toEqual(a.texts)
  expect([world.removals, world.warnings, world.kept('c')]).toEqual([[], [], []])
})

test('a server that starts from a copy of the disk of a running one is refused', async () => {
  const world = new Copied({ servers: 3 })
  const [a] = await world.restart('a', 'b', 'c')
  await world.confirm(a, 'one')
  world.putBack('d', world.copy('b'))
  await expect(world.spawn('d')).rejects.toThrow('the log is a copy of that of the live member b')
})
