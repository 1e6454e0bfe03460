import type { Ports } from 'tutti'
import { expect, test } from 'vitest'
import { Operator } from '../../../src/cli/operator/operator.js'
import { reconfigure } from '../../../src/cli/operator/reconfiguration.js'
import { Observer } from '../../../src/group/observer.js'
import { approvalText, listDigest } from '../../../src/protocol/byzantine/epochs/succession.js'
import { checkOptions } from '../../../src/runtime/options.js'
import { decodeAnswer } from '../../../src/wire/approval.js'
import { ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const NEW_D = { ...members, d: 'new d' }
const SECRET = 'a secret that is long enough for a group'
let operators = 0

/** Runs the command with these keys. The simulator lends a key only to a member, so each gets a host that never joins. */
async function command(
  world: ByzantineWorld,
  list: Record<string, string>,
  keys: string[],
  secret?: string,
  waits: (number | string)[] = [],
) {
  const open = (key: string) =>
    new Promise<Ports>(resolve => {
      const byzantine = { key, members: { own: key, x: 'x', y: 'y', z: 'z' } }
      void world.start(
        'g',
        { name: 'own', byzantine },
        (_group, _options, ports) => {
          resolve(ports as Ports)
          return new Promise(() => {})
        },
        `operator ${++operators}`,
      )
    })
  const ports = await Promise.all(keys.map(open))
  const { encode } = ports[0].signatures!.publicKeys!
  const listed = Object.keys(list)
    .sort()
    .map(name => ({ name, key: encode(name, list[name]) }))
  const approve = (subject: string) => {
    const [scope, lineage] = subject.split(' ')
    const text = approvalText(scope, lineage, listDigest('g', listed))
    const signatures = keys.map((key, i) => ({ key: encode(key, key), signature: ports[i].signatures!.sign(text) }))
    return { members: listed, subject, signatures: subject === '' ? [] : signatures }
  }
  const observer = new Observer('g', ports[0], checkOptions('g', { secret }).keyring)
  const operator = new Operator(observer as never, { now: () => world.nowMs, sleep: ms => world.sleep(ms) })
  const note = (wait: number | string) => waits.push(wait)
  return reconfigure(operator, { approve, timeoutMs: 10_000, onWaiting: note, onPostponed: note })
}

test('two operators and a call replace a key while a member is down', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const [a] = await world.startAll()
  world.crash('d')
  const waits: number[] = []
  const commands = [command(world, NEW_D, ['b'], undefined, waits)]
  await world.run(3_000)
  commands.push(command(world, NEW_D, ['c']))
  await world.run(3_000)
  expect([waits, a.group.view.id]).toEqual([[2, 1], 1])
  await world.until(Promise.all([...commands, a.group.reconfigure({ members: NEW_D })]))
  await world.until(command(world, NEW_D, ['d']))
  expect(a.group.view.id).toBe(2)
})

test('one operator with 2k + 1 keys changes a group with a secret to a list of several packets', {
  tags: 'slow',
}, async () => {
  allowWarnings('TUTTI_BYZANTINE_MISMATCH')
  const world = new ByzantineWorld()
  const start = (name: string) => world.launch(name, 'g', { name, secret: SECRET, byzantine: { key: name, members } })
  const [a] = await world.until(Promise.all([...'abcd'].map(start)))
  const list = { ...members, ...Object.fromEntries([...'efg'].map(name => [name.repeat(255), name])) }
  const name = 'e'.repeat(255)
  const byzantine = { key: 'e', members: list, firstStart: true }
  world.launch('e', 'g', { name, secret: SECRET, byzantine }).catch(() => {})
  await world.until(command(world, list, [...'abc'], SECRET))
  expect(a.view.members).toHaveLength(7)
})

test('B38: the command waits until a quorum of the new members runs, and names the others', {
  tags: 'slow',
}, async () => {
  allowWarnings('ERR_TUTTI_REMOVED', 'TUTTI_BYZANTINE_MISMATCH')
  const world = new ByzantineWorld()
  const [a] = await world.startAll()
  world.crash('c')
  await world.run(1_500)
  const waits: string[] = []
  const done = command(world, NEW_D, [...'abd'], undefined, waits)
  await world.run(2_000)
  expect([waits, a.group.view.id]).toEqual([[expect.stringContaining('start 1 of c, d with the new list')], 1])
  await world.until(Promise.all([done, world.spawn('d', { members: NEW_D, host: 'new d', firstStart: true })]))
})

test('the command names the cause of a refusal, and gives up without enough approvals', { tags: 'slow' }, async () => {
  const world = new ByzantineWorld()
  const fails = (code: string, text: string, list: Record<string, string>, ...keys: string[]) =>
    expect(world.until(command(world, list, keys))).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text),
    })
  await fails('ERR_TUTTI_NETWORK', 'no member of g answers', NEW_D, 'a')
  const plain = await world.join('g', { name: 'plain' })
  await fails('ERR_TUTTI_UNSUPPORTED', 'not a Byzantine group', NEW_D, 'a')
  await world.until(plain.leave())
  await world.startAll()
  await fails('ERR_TUTTI_NOT_MEMBER', 'key 2 of 2', NEW_D, 'a', 'new d')
  await fails('ERR_TUTTI_OPTION', 'several steps', { ...NEW_D, c: 'new c' }, 'a', 'b', 'c')
  await fails('ERR_TUTTI_ABORTED', '1 more of its members', NEW_D, 'a', 'b', 'b')
})

test('the command signs no other text than an approval', () => {
  expect(decodeAnswer({ subject: `${'0'.repeat(64)} ${'0'.repeat(16)} commit 3 0` }).subject).toBe('')
})
