import { describe, expect, test } from 'vitest'
import { packState } from '../../../src/services/msgpack/index.js'
import { atOnce } from '../../../src/services/msgpack/slices.js'
import { CustomMachine } from '../../../src/services/replica/custom-machine.js'
import { ContentDecoder, snapshotOf } from '../../../src/services/replica/snapshots/snapshot.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { Hall, LATE_HALL, LOGS, openLate, servers } from './shop.js'

const LISTED = { ...LATE_HALL, classes: { Hall } }
const LACKS_HALL = { code: 'ERR_TUTTI_STATE', message: expect.stringMatching(/class Hall.*`classes`/) }

describe.each([
  ['without `servers`', { servers: undefined, quorumMin: 2 }],
  ['without logs', {}],
  ['with logs', LOGS],
])('%s', (_, options) => {
  test('a member that lacks a class is refused, and opens the state once it lists the class', async () => {
    allowWarnings('TUTTI_LOSSY_SNAPSHOT')
    const { sim, startAll, start, open, groups, reports } = servers(options)
    const [a] = await startAll(LATE_HALL)
    await openLate(sim, a)
    await sim.until(groups.c.leave())
    await expect(start('c', LATE_HALL)).rejects.toMatchObject(LACKS_HALL)
    const c = await open('c', LISTED)
    expect([await sim.until(c.send('sell')), a.state.hall.sold, c.state.hall.sold]).toEqual(['sold out', 1, 1])
    expect(reports[0]).toMatch(/^TUTTI_LOSSY_SNAPSHOT.*state.hall is an instance of Hall.*`classes` lacks/)
  })

  test('a listed class may be in the initial state and in early changes', async () => {
    const { sim, startAll, start, groups, reports } = servers(options)
    const machine = { ...LISTED, initial: () => ({ first: new Hall() }) }
    const [a] = await startAll(machine)
    await sim.until(a.send('open'))
    await sim.until(groups.c.leave())
    const { state } = await start('c', machine)
    await sim.run(1_000)
    expect([state, reports, sim.check()]).toStrictEqual([{ first: new Hall(), hall: new Hall() }, [], []])
  })
})

test('a checkpoint keeps an unlisted class until the servers list it', async () => {
  allowWarnings('TUTTI_LOSSY_SNAPSHOT')
  const { sim, start, open, checkpoint, cutPower } = servers({ ...LOGS, servers: 1 })
  await openLate(sim, await start('a', LATE_HALL))
  await checkpoint('a')
  cutPower('a')
  await expect(start('a', LATE_HALL)).rejects.toMatchObject(LACKS_HALL)
  await checkpoint('a')
  expect(await sim.until((await open('a', LISTED)).send('sell'))).toBe('sold out')
})

class Vault {
  #code = 1
  opens = 0
  open() {
    return this.#code
  }
}

class Teller {
  #count() {}
  close() {
    this.#count()
  }
}

test.each([
  [[Hall], '`classes` to be an object'],
  [Hall, '`classes` to be an object'],
  [new Map([['Hall', Hall]]), '`classes` to be an object'],
  [null, '`classes` to be an object'],
  [{ Hall: new Hall() }, 'a class in `classes.Hall`'],
  [{ Hall: () => new Hall() }, 'a class in `classes.Hall`'],
  [{ Vault }, 'without #private members in `classes.Vault`'],
  [{ Branch: class extends Teller {} }, 'without #private members in `classes.Branch`'],
])('wrong classes are refused (%#)', async (classes, why) => {
  const opening = servers({ servers: 1 }).start('a', { ...LATE_HALL, classes })
  await expect(opening).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining(why) })
})

describe('a snapshot', () => {
  const machineWith = (classes, warnings: string[] = []) =>
    new CustomMachine('test', { initial() {}, apply() {}, classes }, { warn: (_, text) => warnings.push(text) })

  const encode = (state, classes, warnings?: string[]) =>
    Buffer.concat([...atOnce(snapshotOf(machineWith(classes, warnings), { state })).chunks])

  /** Byte by byte, so that each name is split. */
  function decode(bytes: Uint8Array, classes) {
    const decoder = new ContentDecoder(machineWith(classes))
    for (const byte of bytes) decoder.write(Uint8Array.of(byte))
    return decoder.end().state
  }

  test('stores the key of a class, so the class can be renamed', () => {
    class Room {}
    expect(decode(encode([new Hall()], { Säle: Hall }), { Säle: Room })[0]).toBeInstanceOf(Room)
  })

  test('keeps instances that are shared, in cycles, keys of a Map, or nested deeply', () => {
    const hall = Object.assign(new Hall(), { self: null })
    hall.self = hall
    let chain = new Hall()
    for (let i = 0; i < 1_200; i++) chain = Object.assign(new Hall(), { next: chain })
    const state = decode(encode({ byHall: new Map([[hall, new Set([hall])]]), chain }, { Hall }), { Hall })
    const [[key, [item]]] = state.byHall
    expect([key instanceof Hall, key.self === key, item === key]).toEqual([true, true, true])
    let halls = 0
    for (let link = state.chain; link instanceof Hall; link = link.next) halls += link.seats
    expect(halls).toBe(1_201)
  })

  test('calls no constructor, setter or overridden method when it is restored', () => {
    const calls: string[] = []
    class Base {
      set price(_) {
        calls.push('setter')
      }
    }
    class Ticket extends Base {
      constructor() {
        super()
        Object.defineProperty(this, 'price', { value: 5, enumerable: true, writable: true })
        calls.push('constructor')
      }
    }
    class Prices extends Map {
      set(key, value) {
        return super.set(key, 2 * value)
      }
    }
    class Tags extends Set {
      add(tag) {
        return super.add(`#${tag}`)
      }
    }
    class Queue extends Array {}
    const classes = { Ticket, Prices, Tags, Queue }
    const state = [new Ticket(), new Prices([['fig', 1]]), new Tags(['new']), Queue.of(1, 2)]
    expect(decode(encode(state, classes), classes)).toStrictEqual(state)
    expect(calls).toEqual(['constructor'])
  })

  test('has the bytes of plain data for an unlisted class without methods', () => {
    class Point {
      x = 1
    }
    const state = { point: new (class Corner extends Point {})() }
    expect(encode(state, {}).equals(packState({ point: { x: 1 } }))).toBe(true)
  })

  test('names an unlisted class that only inherits its methods', () => {
    const bytes = encode([new (class Arena extends Hall {})()], { Hall })
    expect(() => decode(bytes, { Hall })).toThrow('the class Arena')
  })

  test('does not take an unlisted class for a listed one of the same name', () => {
    const Other = class Hall {
      rent() {}
    }
    const bytes = encode([new Other(), new Hall()], { Hall })
    expect(() => decode(bytes, { Hall })).toThrow('the class Hall (2)')
    expect(decode(bytes, { Hall, 'Hall (2)': Other })).toStrictEqual([new Other(), new Hall()])
  })

  test('warns of the hidden contents of a listed class, also late in a large state', () => {
    class Prices extends Map {
      currency = 'EUR'
    }
    const warnings: string[] = []
    encode([...Array.from({ length: 300 }, () => ({})), new Prices()], { Prices }, warnings)
    expect(warnings).toEqual([expect.stringContaining('state[300] has the extra property currency')])
  })
})
