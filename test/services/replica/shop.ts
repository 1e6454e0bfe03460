import type { Group, JoinOptions, StateMachine } from 'tutti'
import { Simulation } from '../../setup/any-hosts.js'
import { guardedLogger } from '../../warnings/warnings.js'

export const LOGS = { log: { dir: 'log' } }

export const SHOP: StateMachine<{ free: number }, number> = {
  initial: () => ({ free: 100 }),
  apply(state, count, { reply }) {
    if (count > state.free) return reply({ error: 'sold out' })
    state.free -= count
    reply(state)
  },
}

/** Each order is in the list and in the index. A number sells that many of the first one. */
export const BOOK = {
  initial: () => ({ asks: [], byId: new Map() }),
  apply(book, change) {
    if (typeof change === 'number') book.asks[0].left -= change
    else book.asks.push(book.byId.set(change, { left: 10 }).get(change))
  },
}

/** Servers a, b and c. `reports` has their warnings and errors. */
export function servers(options: JoinOptions = {}) {
  const sim = new Simulation({ seed: 3 })
  const reports: string[] = []
  const groups: Record<string, Group> = {}
  const report = ({ code, message }) => reports.push(`${code} ${message}`)
  const logger = guardedLogger(report)
  const join = async (name: string, own: JoinOptions = {}, openGroup = undefined) => {
    groups[name] = await sim.until(
      sim.launch(name, 'shop', { name, servers: 3, logger, ...options, ...own }, openGroup),
    )
    return groups[name].on('error', report)
  }
  const open = (name: string, machine) => sim.until(groups[name].replicate('shop', machine))
  const start = (name: string, machine, own = {}, openGroup = undefined) =>
    join(name, own, openGroup).then(() => open(name, machine))
  const startAll = machine => Promise.all([...'abc'].map(name => start(name, machine)))
  const cutPower = (names = 'abc') => {
    for (const name of names) sim.crash(name, { losesPower: true })
  }
  const checkpoint = (names = 'abc') => sim.until(Promise.all([...names].map(name => groups[name].checkpoint())))
  return { sim, reports, groups, join, open, start, startAll, cutPower, checkpoint }
}

/** Its state is the parts of its snapshot. A change adds a part of that length. */
export const PARTS = {
  initial: () => [],
  apply: (parts, length) => void parts.push('x'.repeat(length)),
  snapshot: parts => parts.map(part => Buffer.from(part)),
  restore: parts => parts.map(part => Buffer.from(part).toString()),
}

/** Its state has all that `apply` gets. */
export const JOURNAL = {
  initial: () => [],
  apply: (entries, change, origin) => origin.reply(entries.push({ change, ...origin })),
}

export class Hall {
  seats = 1
  sold = 0
  get isFull() {
    return this.sold >= this.seats
  }
}

/** The change 'open' adds an instance of a class that the machine does not list. */
export const LATE_HALL = {
  initial: () => ({}),
  apply(state, change, { reply }) {
    if (change === 'open') state.hall = new Hall()
    else if (change === 'sell') reply(state.hall.isFull ? 'sold out' : ++state.hall.sold)
  },
}

/** Opens the hall once the state no longer counts as new, and sells its seat. */
export async function openLate(sim, replica) {
  const changes = [...Array(100).fill('visit'), 'open', 'sell']
  await sim.until(Promise.all(changes.map(change => replica.send(change))))
}
