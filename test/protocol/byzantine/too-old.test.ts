import type { Waiting } from 'tutti'
import { afterEach, expect, test, vi } from 'vitest'
import { STATUS } from '../../../src/protocol/byzantine/messages.js'
import { signStatus } from '../../../src/protocol/byzantine/peers.js'
import { type App, ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { allowWarnings, guardedLogger } from '../../warnings/warnings.js'

allowWarnings('TUTTI_BYZANTINE_MISMATCH')
afterEach(() => vi.restoreAllMocks())

const TOO_OLD = /claims to be (\w), runs a release of tutti that is too old.*[Uu]pgrade/

/** A group in which a's warnings are recorded. */
class Watched extends ByzantineWorld {
  readonly texts: string[] = []
  readonly a = { logger: guardedLogger(({ message }) => this.texts.push(message)) }

  /** The members that a has called too old. */
  get named(): string[] {
    return this.texts.flatMap(text => TOO_OLD.exec(text)?.[1] ?? []).sort()
  }
}

/** From now on, these members sign statuses with these fields. Returns the function that ends this. */
function age(apps: readonly App[], fields: object = { level: 2 }): () => void {
  const { encode } = STATUS
  const addresses = apps.map(({ group }) => group.self.endpoint.address)
  const spy = vi
    .spyOn(STATUS, 'encode')
    .mockImplementation(status => encode(addresses.includes(status.address) ? { ...status, ...fields } : status))
  return () => spy.mockRestore()
}

const conditionsAt = ({ group }: App) => group.stats().health!.members.map(({ condition }) => condition)

test.each([{ level: 0 }, { level: 2 }, { release: 9 }])(
  'a member with %o is named once and ignored, and the others continue',
  async fields => {
    const world = new Watched()
    const [a, , , d] = await world.startAll('abcd', { a: world.a })
    const upgrade = age([d], fields)
    await world.run(2_000)
    void d.group.send('too old').catch(() => {})
    await world.talk(a, 2)
    expect(world.named).toEqual(['d'])
    expect(conditionsAt(a)).toEqual(['up', 'up', 'up', 'down'])
    expect([a.texts.length, a.errors]).toEqual([2, []])
    upgrade()
    await world.run(2_000)
    expect(conditionsAt(a)).toEqual(['up', 'up', 'up', 'up'])
    expect(a.texts).toContain('too old')
  },
)

test('a new member among too old ones says whom to upgrade, and joins once they are', async () => {
  const world = new Watched()
  const upgrade = age(await world.startAll('bcd'))
  const reports: Waiting[] = []
  const joining = world.spawn('a', { ...world.a, waiting: waiting => reports.push(waiting) })
  await world.run(6_000)
  expect(world.named).toEqual(['b', 'c', 'd'])
  expect(reports.at(-1)).toMatchObject({ reason: 'no-quorum', members: ['b', 'c', 'd'] })
  expect(JSON.stringify(reports.at(-1))).toContain('reachable. Upgrade b, c and d, whose release of tutti is too old')
  upgrade()
  expect((await world.until(joining)).errors).toEqual([])
})

test('a liar cannot make another member look too old', async () => {
  const world = new Watched()
  const [a, , , d] = await world.startAll('abcd', { a: world.a })
  const send = d.liar.send.bind(d.liar)
  d.liar.send = (to, frame) => {
    send(to, frame)
    if (!frame.status) return
    const status = { ...STATUS.decode(frame.status.status)!, level: 0 }
    for (const name of 'bc') send(to, { status: signStatus(name, status, d.liar.signing.roster.signatures) })
  }
  await world.run(2_000)
  await world.talk(a, 2)
  expect(world.texts).toContainEqual(expect.stringContaining('claims to be b, signs with a key'))
  expect([world.named, conditionsAt(a).slice(0, 3)]).toEqual([[], ['up', 'up', 'up']])
})

test('a member that is too old cannot keep the others from replacing it', async () => {
  allowWarnings('ERR_TUTTI_REMOVED')
  const world = new ByzantineWorld()
  const [a, b, c, d] = await world.startAll()
  age([d])
  await world.run(2_000)
  const next = { ...members, d: 'new d' }
  await world.until(Promise.all([a, b, c].map(({ group }) => group.reconfigure({ members: next }))))
  const fresh = await world.until(world.spawn('d', { members: next, host: 'new' }))
  await world.talk(fresh, 1)
  expect(a.texts).toEqual([expect.stringMatching(/^d at/)])
})
