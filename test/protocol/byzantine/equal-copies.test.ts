import { expect, test } from 'vitest'
import { digestOf } from '../../../src/protocol/byzantine/roster.js'
import { TurnBudget } from '../../../src/runtime/turn-budget.js'
import { replayedSnapshot } from '../../../src/services/byzantine/replay.js'
import { Scheduler } from '../../../src/services/byzantine/scheduler.js'
import { StateTable } from '../../../src/services/byzantine/state-table.js'
import { pack } from '../../../src/services/msgpack/index.js'
import { atOnce } from '../../../src/services/msgpack/slices.js'
import { CustomMachine } from '../../../src/services/replica/custom-machine.js'
import { ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

const OPEN = Object.freeze({ is: 'open' })
/** Enough for a snapshot. */
const PADDING = 'x'.repeat(150_000)

/** Finds its account in two ways, and keeps whatever `note` returns. */
const ledgerWith = (note = _ => 0, { cents = 0, filler = '' } = {}) => ({
  initial() {
    const account = { cents }
    return { byOwner: { ann: account }, byNumber: { 7: account }, notes: [], filler }
  },
  apply({ byNumber, notes }, _change, origin) {
    byNumber[7].cents++
    notes.push(note(origin))
  },
})

class Banks extends ByzantineWorld {
  readonly running = {}
  readonly copies = {}

  constructor() {
    super({ log: { dir: 'log' }, receive: false, reads: false })
  }

  async open(names, machineOf, setup = {}) {
    const start = async name => {
      this.running[name] = await this.spawn(name, setup)
      this.copies[name] = await this.running[name].group.replicate('ledger', machineOf(name))
    }
    await this.until(Promise.all([...names].map(start)))
    await this.run(600)
    return this
  }

  async restart(names, machine) {
    for (const name of names) this.crash(name)
    await this.open(names, () => machine)
  }

  async pay(change = '') {
    await this.until(this.copies.a.send(change))
    await this.run(600)
  }

  get cents() {
    return Object.values(this.copies).map(({ state }) => state.byOwner.ann.cents)
  }

  get reported() {
    return Object.entries(this.running).flatMap(([name, { errors }]) => errors.map(({ code }) => `${name} ${code}`))
  }
}

test.each([
  ['a constant', () => OPEN, ''],
  ['a constant in a large state', () => OPEN, 'x'.repeat(50_000)],
  ['`from`', ({ from }) => from, ''],
])('B48: members that have restarted at different times agree on snapshots with %s', async (_, note, filler) => {
  const machine = ledgerWith(note, { filler })
  const banks = await new Banks().open('abcd', () => machine)
  for (const name of 'dcba') {
    await banks.pay(PADDING)
    await banks.restart(name, machine)
    await banks.pay(PADDING)
    expect(banks.reported).toEqual([])
  }
  await banks.restart('d', { ...machine, apply: () => expect.unreachable('the last snapshot was agreed') })
  expect([banks.cents, banks.running.d.warnings]).toEqual([[8, 8, 8, 8], []])
})

test('B48: a member that lacks some bases arrives at the same bytes', () => {
  const machine = new CustomMachine(
    'ledger',
    ledgerWith(() => OPEN),
    undefined,
  )
  const changes = [1, 2, 3].map(index => [{ name: 'a', incarnation: 'a' }, index, pack(0)])
  const fallback = { base: null, baseVersion: 0, changes, lacking: [1] }
  const { bytes: base } = atOnce(replayedSnapshot(machine, fallback, 1, 1))
  const usual = { base, baseVersion: 1, changes: changes.slice(1), lacking: [] }
  expect(atOnce(replayedSnapshot(machine, fallback, 3, 1))).toEqual(atOnce(replayedSnapshot(machine, usual, 3, 1)))
})

test('a copy that equals the snapshots remains the same object', async () => {
  const banks = await new Banks().open('abcd', () => ledgerWith())
  const { ann } = banks.copies.b.state.byOwner
  for (let i = 0; i < 3; i++) await banks.pay(PADDING)
  expect(ann.cents).toBe(3)
})

test('`initial` does not count after the first change, even if all members restart with another', async () => {
  const banks = await new Banks().open('abcd', () => ledgerWith())
  await banks.pay()
  await banks.restart('abcd', ledgerWith(undefined, { cents: 50 }))
  expect([banks.cents, banks.reported]).toEqual([[1, 1, 1, 1], []])
})

test.each([0, 50_000])('B49: a member with another initial state adopts the agreed one (%i bytes)', async length => {
  allowWarnings('ERR_TUTTI_STATE')
  const filler = 'x'.repeat(length)
  const banks = await new Banks().open('abcd', name => ledgerWith(undefined, { cents: name === 'd' ? 50 : 0, filler }))
  await banks.pay()
  await banks.pay(PADDING)
  expect([banks.cents, banks.reported]).toEqual([[2, 2, 2, 2], ['d ERR_TUTTI_STATE']])
})

test('without k + 1 equal initial states, all members report an error', async () => {
  allowWarnings('ERR_TUTTI_STATE')
  const banks = await new Banks().open('abcd', name => ledgerWith(undefined, { cents: name.charCodeAt(0) }))
  await banks.pay()
  expect(banks.reported.sort()).toEqual([...'abcd'].map(name => `${name} ERR_TUTTI_STATE`))
})

class Account {
  cents = 0
}

test('a new state with an instance of a class is refused', async () => {
  const machine = { initial: () => ({ ann: new Account() }), apply() {} }
  await expect(new Banks().open('abcd', () => machine)).rejects.toThrow('state.ann is an instance of Account')
})

test('a first change that stores an instance fails, and the state still opens', async () => {
  allowWarnings('ERR_TUTTI_LISTENER', 'TUTTI_LOSSY_SNAPSHOT')
  const machine = {
    initial: () => ({ byOwner: {} }),
    apply({ byOwner }) {
      byOwner.ann ??= new Account()
      byOwner.ann.cents++
    },
  }
  const banks = await new Banks().open('abcd', () => machine)
  await expect(banks.pay()).rejects.toThrow('state.byOwner.ann is an instance of Account')
  await banks.run(600)
  await banks.restart('d', machine)
  await banks.pay()
  expect(banks.cents).toEqual([2, 2, 2, 2])
  expect(banks.copies.d.state.byOwner.ann).toBeInstanceOf(Account)
})

test('a member that restarts from a snapshot gets the instances of listed classes', async () => {
  const machine = {
    classes: { Account },
    initial: () => ({ byOwner: { ann: new Account() } }),
    apply: ({ byOwner }) => void (byOwner.ann instanceof Account && byOwner.ann.cents++),
  }
  const banks = await new Banks().open('abcd', () => machine)
  await banks.pay(PADDING)
  await banks.pay(PADDING)
  await banks.restart('d', machine)
  await banks.pay(PADDING)
  expect([banks.cents, banks.reported]).toEqual([[3, 3, 3, 3], []])
})

test('a member that lacks the class of a late instance is refused, until it lists that class', async () => {
  allowWarnings('TUTTI_LOSSY_SNAPSHOT')
  class Savings extends Account {
    pay() {
      this.cents++
    }
  }
  const machine = {
    initial: () => ({ byOwner: {} }),
    apply({ byOwner }, change) {
      if (change === 'open') byOwner.ann = new Savings()
      byOwner.ann?.pay()
    },
  }
  const banks = await new Banks().open('abcd', () => machine)
  await banks.until(Promise.all(Array.from({ length: 101 }, () => banks.copies.a.send(''))))
  await banks.pay('open')
  await banks.pay(PADDING)
  await banks.pay(PADDING)
  await expect(banks.restart('d', machine)).rejects.toThrow('Savings')
  await banks.restart('d', { ...machine, classes: { Savings } })
  await banks.pay(PADDING)
  await banks.pay(PADDING)
  expect([banks.cents, banks.reported]).toEqual([[5, 5, 5, 5], []])
})

test('all members report a random value in the first change', async () => {
  allowWarnings('ERR_TUTTI_STATE')
  const banks = await new Banks().open('abcd', () => ledgerWith(Math.random))
  await banks.pay()
  expect(banks.reported.sort()).toEqual([...'abcd'].map(name => `${name} ERR_TUTTI_STATE`))
})

test('`apply` cannot replace the state by a number, in the first change or in a replay', async () => {
  allowWarnings('TUTTI_BAD_CHANGE')
  const machine = { ...ledgerWith(), apply: ({ byNumber }) => ++byNumber[7].cents }
  const banks = await new Banks().open('abcd', () => machine)
  for (const change of ['', PADDING, '']) await expect(banks.pay(change)).rejects.toThrow('returned a number')
  await banks.run(600)
  await banks.restart('d', machine)
  expect([banks.cents, banks.reported]).toEqual([[3, 3, 3, 3], []])
})

test.each(['the first epoch', 'a later epoch'])('the start of level 3 in %s mends a split copy', async epoch => {
  allowWarnings('ERR_TUTTI_STATE', 'TUTTI_LOSSY_SNAPSHOT')
  const banks = await new Banks().open('abc', () => ledgerWith())
  const next = epoch === 'a later epoch' ? { ...members, d: 'new d' } : members
  await banks.pay(PADDING)
  await banks.pay()
  await banks.until(Promise.all(Object.values(banks.running).map(({ group }) => group.reconfigure({ members: next }))))
  await banks.open('d', () => ledgerWith(), { members: next })
  await banks.pay()
  expect(banks.cents).toEqual([3, 3, 3, 3])
})

test('a version that has a snapshot of the earlier kind gets no second one', () => {
  const table = new StateTable({ size: 4, faultsMax: 1 })
  const base = Uint8Array.of(1)
  for (const name of ['due', 'compacted']) table.change(name, 0, 1, pack(PADDING))
  table.change('small', 0, 1, pack(0))
  for (const member of [0, 1]) table.attest('compacted', member, 1, digestOf(base), 1)
  table.part('compacted', 0, 1, 0, base)
  table.upgrade(3)
  for (const name of ['due', 'compacted', 'small', 'new']) table.change(name, 0, 2, pack(0))
  const states = Array.from(table.names, name => table.get(name)!)
  expect(states.map(({ graphVersion }) => graphVersion)).toEqual([2, 2, 1, 1])
  expect(states.map(({ target }) => target)).toEqual([2, 2, 1, 1])
})

test('slow steps end a turn, however few bytes they have', () => {
  let nowMs = 0
  function* slow() {
    for (; nowMs < 1_000; nowMs += 5) yield 1
  }
  new Scheduler(new TurnBudget({ now: () => nowMs }, () => new Promise(() => {}))).start(slow())
  expect(nowMs).toBe(10)
})
