import { text } from 'node:stream/consumers'
import type { Group, GroupState, JoinOptions } from 'tutti'
import { expect, onTestFinished } from 'vitest'
import { loopback, temporaryDirectory, until } from './loopback.js'
import type { Wiretap } from './wiretap.js'

/** Programs of two members that provoke every payload of proto/payloads.md, and check that it was understood. */

export type Library = typeof import('tutti') &
  typeof import('tutti/map') &
  typeof import('tutti/lock') &
  typeof import('tutti/run-once')

/** A member, and the release that it runs. */
export interface Party {
  readonly name: string
  readonly tutti: Library
}

type Conversation = (founder: Party, joiner: Party, tap: Wiretap) => Promise<void>

const SUM = { initial: () => 0, apply: (sum: number, more: number) => sum + more }
const VALUE = {
  text: 'grüße',
  numbers: [-42, 0.1, 2 ** 40, 2n ** 62n],
  flags: [true, null],
  date: new Date(1_500),
  buffer: Buffer.of(0, 255),
  map: new Map([[1, new Set(['x'])]]),
}

function fail(): never {
  throw new Error('broken')
}

/** Returns the function that joins a new group. */
function newGroup(): (party: Party, options?: JoinOptions) => Promise<Group> {
  const network = loopback()
  return async ({ name, tutti }, options) => {
    const group = await tutti.join('payloads', { ...network, name, ...options })
    onTestFinished(() => group.leave())
    group.on('message', () => {})
    group.on('error', error => expect(error.message).toContain('broken'))
    return group
  }
}

const stateInto = (restored: string[]): GroupState => ({
  snapshot: () => 'snapshot',
  restore: async chunks => restored.push(await text(chunks)),
})

export const CONVERSATIONS: Readonly<Record<string, Conversation>> = {
  async requests(founder, joiner) {
    const join = newGroup()
    const [a, b] = [await join(founder), await join(joiner, { expect: 2 })]
    await expect(b.ask(founder.name, 'ping')).rejects.toMatchObject({ code: 'ERR_TUTTI_NO_LISTENER' })
    a.channel('chat').on('request', request => (request.text() === 'ping' ? request.reply('pong') : fail()))
    expect((await b.channel('chat').ask(founder.name, 'ping')).text()).toBe('pong')
    await expect(b.channel('chat').ask(founder.name, '')).rejects.toThrow('broken')
  },

  async state(founder, joiner) {
    const join = newGroup()
    const restored: string[] = []
    await join(founder, { state: { ...stateInto([]), snapshot: () => (restored.length === 0 ? 'snapshot' : fail()) } })
    const b = await join(joiner, { state: stateInto(restored), expect: 2 })
    await until(() => restored.length > 0)
    expect(restored).toEqual(['snapshot'])
    await b.leave()
    const failing = join(joiner, { state: stateInto(restored), expect: 2 })
    await expect(failing.then(group => new Promise((_, reject) => group.on('error', reject)))).rejects.toThrow('broken')
  },

  async logs(founder, joiner, tap) {
    const join = newGroup()
    const dir = temporaryDirectory()
    const a = await join(founder, { log: { dir: `${dir}/a` }, state: stateInto([]) })
    const sum = await a.replicate('sum', SUM)
    // The second checkpoint releases the start of the log, so the joiner needs a checkpoint.
    for (const more of [1, 2]) {
      await sum.send(more)
      await a.checkpoint()
    }
    await sum.send(4)
    // The joiner has no room for this message, and asks for it later.
    tap.beforeLogTransfer(() => a.send('meanwhile'))
    const restored: string[] = []
    const b = await join(joiner, {
      log: { dir: `${dir}/b` },
      state: stateInto(restored),
      limits: { heldBytesMax: 0 },
      expect: 2,
    })
    await until(() => restored.length > 0 && b.view.members.every(({ voter }) => voter))
    expect(restored).toEqual(['snapshot'])
    await b.send('durable', { durable: true })
    await a.leave()
    expect((await b.replicate('sum', SUM)).state).toBe(7)
  },

  async replicas(founder, joiner) {
    const join = newGroup()
    const [a, b] = [await join(founder), await join(joiner, { expect: 2 })]
    await (await a.replicate('sum', SUM)).send(7)
    expect((await b.replicate('sum', SUM)).state).toBe(7)

    await a.replicate('failing', { ...SUM, snapshot: fail })
    await expect(b.replicate('failing', SUM)).rejects.toThrow('broken')
  },

  async map(founder, joiner) {
    const join = newGroup()
    const [a, b] = [await join(founder), await join(joiner, { expect: 2 })]
    const map = await founder.tutti.ReplicatedMap.open(a, 'prices')
    await map.set('apples', VALUE)
    const copy = await joiner.tutti.ReplicatedMap.open(b, 'prices')
    expect([...copy]).toStrictEqual([['apples', VALUE]])
    await map.clear()
    await map.add('pears', 'ripe')
    await map.delete('pears')
    await map.set('plums', VALUE)
    await until(() => copy.has('plums'))
    expect([...copy]).toStrictEqual([['plums', VALUE]])
  },

  async lock(founder, joiner, tap) {
    const join = newGroup()
    const [a, b] = [await join(founder), await join(joiner, { expect: 2 })]
    // The holder leaves without freeing the lock. A third member hears how the joiner frees it.
    await join(tap.bystander, { expect: 3 })
    const first = await new Promise<bigint>((held, reject) => {
      founder.tutti.lock(a, 'invoices', ({ token }) => new Promise(() => held(token))).catch(reject)
    })
    let isHeld = false
    const next = joiner.tutti.lock(b, 'invoices', ({ token }) => {
      isHeld = true
      return token
    })
    await joiner.tutti.lock(b, 'other', () => {})
    expect(isHeld).toBe(false)
    await a.leave()
    expect(await next).toBeGreaterThan(first)
    await joiner.tutti.lock(b, 'invoices', () => {})
  },

  async 'run-once'(founder, joiner) {
    const join = newGroup()
    const [a, b] = [await join(founder), await join(joiner, { expect: 2 })]
    for (const key of ['monday', 'tuesday']) {
      expect(await founder.tutti.runOnce(a, key)).toBe(true)
      expect(await joiner.tutti.runOnce(b, key)).toBe(false)
    }
  },
}
