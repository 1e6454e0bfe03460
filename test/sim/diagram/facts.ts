import { vi } from 'vitest'
import type { Group } from '../../../src/group/group.js'
import type { AudienceAct, Mark, PacketMark, PacketType } from '../../../src/sim/diagram/marks.js'
import { Playground } from '../../../src/sim/diagram/playground.js'
import { Scene } from '../../../src/sim/diagram/scene.js'
import { Simulation } from '../../../src/sim/simulation.js'

/** What a diagram must agree on with its run. Deliveries and views are in order, by lane. */
export interface Facts {
  losses: number
  nacks: number
  suppressed: number
  repairs: number
  deliveries: Record<string, string[]>
  views: Record<string, string[]>
}

export const noFacts = (): Facts => ({ losses: 0, nacks: 0, suppressed: 0, repairs: 0, deliveries: {}, views: {} })

export function append(lists: Record<string, string[]>, lane: string, item: unknown): void {
  lists[lane] = [...(lists[lane] ?? []), String(item)]
}

/** Runs a scene, and reads the facts from the simulator's trace and traffic and the members' counters, without the marks. */
export async function observe(run: () => Promise<Scene>): Promise<{ scene: Scene; facts: Facts }> {
  const launch = vi.spyOn(Simulation.prototype, 'launch')
  const totals = (sim: Simulation) => {
    const groups = launch.mock.settledResults
      .filter(({ type }) => type === 'fulfilled')
      .map(({ value }) => value as Group)
    const sum = (name: 'nacksSent' | 'nacksSuppressed' | 'repairsSent') =>
      groups.reduce((total, group) => total + group.stats()[name], 0)
    return [sim.traffic.packetsLost, sum('nacksSent'), sum('nacksSuppressed'), sum('repairsSent')]
  }
  let before: number[] = []
  const { begin } = Scene.prototype
  const begun = vi.spyOn(Scene.prototype, 'begin').mockImplementation(async function (this: Scene) {
    await begin.call(this)
    before = totals(this.sim)
  })
  try {
    const scene = await run()
    const [losses, nacks, suppressed, repairs] = totals(scene.sim).map((total, i) => total - before[i])
    const facts = { ...noFacts(), losses, nacks, suppressed, repairs }
    for (const line of scene.sim.trace) {
      if (!('event' in line) || line.t! < scene.beginMs) continue
      const lane = line.process.replace(/#\d+$/, '')
      if (line.event === 'message') append(facts.deliveries, lane, line.data)
      if (line.event === 'view') append(facts.views, lane, line.id)
    }
    return { scene, facts }
  } finally {
    launch.mockRestore()
    begun.mockRestore()
  }
}

/** Runs a playground in one step, so that its trace is whole. */
export async function observePlayground(seed: number, members: number, acts: readonly AudienceAct[], toMs: number) {
  let marks: Mark[] = []
  const observed = await observe(async () => {
    const playground = await Playground.open(seed, members)
    marks = await playground.advance(toMs, acts)
    return playground.scene
  })
  return { ...observed, marks }
}

export function factsOf(marks: readonly Mark[]): Facts {
  const facts = noFacts()
  for (const mark of marks) {
    if (mark.kind === 'delivery') append(facts.deliveries, mark.lane, mark.label)
    if (mark.kind === 'view') append(facts.views, mark.lane, mark.id)
    if (mark.kind === 'suppression') facts.suppressed++
    if (mark.kind !== 'packet') continue
    facts.losses += mark.legs.filter(({ isLost }) => isLost).length
    if (mark.type === 'nack') facts.nacks++
    if (mark.type === 'repair') facts.repairs++
  }
  return facts
}

/** The values of the counters at the end. */
export const countersOf = (marks: readonly Mark[]): string[] =>
  marks.findLast(mark => mark.kind === 'score')!.counters.map(({ value }) => value)

/** What a member knows at a time, by label. With a topic, only the facts of that protocol. */
export function knownAt(
  marks: readonly Mark[],
  lane: string,
  atMs: number,
  topic?: PacketType,
): Record<string, string> {
  const { facts } = marks
    .filter(mark => mark.kind === 'knowledge')
    .findLast(mark => mark.lane === lane && mark.atMs <= atMs)!
  const chosen = facts.filter(fact => topic === undefined || fact.topic === topic)
  return Object.fromEntries(
    chosen.map(({ label, value }) => [label.replace(/ \d*$/, ''), value.replaceAll('\u00a0', ' ')]),
  )
}

export const packetsOf = (marks: readonly Mark[], label?: string): PacketMark[] =>
  marks.filter(mark => mark.kind === 'packet').filter(mark => label === undefined || mark.label === label)

export const statesOf = (marks: readonly Mark[], lane: string): string[] =>
  marks.flatMap(mark => (mark.kind === 'state' && mark.lane === lane ? [mark.state] : []))
