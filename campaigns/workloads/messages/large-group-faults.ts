import type { Simulation } from '../../../src/sim/simulation.js'
import { Sections } from '../../../src/wire/topology.js'
import type { Actor } from './actor.js'
import type { Fault } from './faults.js'

/** A rack has this share of the members. */
const RACK_SHARE = 1 / 4

/** Strikes the members that have certain ranks now, in the largest view. */
export function strikeRanks(
  sim: Simulation,
  { kind, place, isSilent, untilMs }: Fault & { kind: 'head-crash' | 'head-cut' | 'rack' },
  actors: readonly Actor[],
): void {
  const [view] = actors.flatMap(({ group }) => group?.view ?? []).sort((a, b) => b.members.length - a.members.length)
  if (view === undefined) return
  const names = view.members.map(({ name }) => name)
  const rank = Math.floor(place * names.length)
  const head = new Sections(names.length).headOf(rank)
  if (kind === 'head-cut') return sim.at(untilMs, sim.cut(names[rank], names[head]))
  const victims = kind === 'rack' ? names.slice(rank, rank + Math.ceil(RACK_SHARE * names.length)) : [names[head]]
  for (const actor of actors) if (victims.includes(actor.name)) actor.crash({ backAtMs: untilMs, isSilent })
}

export function shrink(
  sim: Simulation,
  { members, spreadMs, untilMs }: Fault & { kind: 'shrink' },
  actors: readonly Actor[],
): void {
  const leavers = actors.filter(({ name, stays }) => stays && members.includes(name))
  for (const [i, actor] of leavers.entries())
    sim.at(sim.nowMs + (i * spreadMs) / leavers.length, () => actor.stepOut(untilMs))
}
