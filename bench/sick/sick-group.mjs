import { openGroup } from 'tutti'
import { TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { Simulation } from 'tutti/sim'

const peers = ['10.0.0.1', '10.0.0.2', '10.0.0.3']
const SERVER = { servers: 3, peers, log: { dir: 'data' }, confirm: 'majority', failureTimeoutMs: 3_000 }
const CLIENT = { voter: false, peers }

const named = (names, options) => names.map(name => [name, options])

/** By the role of the sick members: all members with their options, in the order of their start. */
export const FORMS = {
  client: sick => [...named(['a', 'b', 'worker'], SERVER), ...named(['caller', ...sick], CLIENT)],
  server: sick => [...named(['a', 'worker', ...sick], SERVER), ['caller', CLIENT]],
  sequencer: sick => [...named([...sick, 'a', 'worker'], SERVER), ['caller', CLIENT]],
  default: sick => named(['a', 'worker', 'caller', ...(sick.length > 1 ? ['b'] : []), ...sick], { quorumMin: 1 }),
}

/** Whether the form has room for the fault. Three sick servers would be the whole quorum. */
export function suits(form, { count = 1, needsLog = false }) {
  const isServer = form === 'server' || form === 'sequencer'
  return isServer ? count === 1 : !needsLog
}

/** A simulated group in which every member has a bus and a map. */
export class SickGroup {
  /** By name: `{ group, bus, map }` of its last process. */
  members = {}
  #plan
  #common

  static async start(form, sick, seed, common) {
    const group = new SickGroup(new Map(FORMS[form](sick)), form, seed, common)
    await group.#found(form, sick[0])
    return group
  }

  constructor(plan, form, seed, common) {
    this.sim = new Simulation({ seed, latencyMs: [0.05, 0.2], multicast: form === 'default' })
    this.names = [...plan.keys()]
    this.#plan = plan
    this.#common = common
  }

  async start(name) {
    const logger = { info() {}, warn() {} }
    const group = await this.sim.start('shop', { name, logger, ...this.#plan.get(name), ...this.#common }, openGroup)
    group.on('message', () => {})
    const member = { group, bus: new TopicBus(group) }
    this.members[name] = member
    member.map = await ReplicatedMap.open(group, 'orders')
  }

  async #found(form, sick) {
    const { sim, members, names } = this
    await sim.until(Promise.all(names.slice(0, 3).map(name => this.start(name))))
    // A restart hands the role of the sequencer to the next member.
    const oldest = () => members.a.group.view.members[0].name
    while ((oldest() === sick) !== (form === 'sequencer')) {
      const name = oldest()
      await sim.until(members[name].group.leave())
      await sim.until(this.start(name))
      await sim.run(3_000)
    }
    for (const name of names.slice(3)) await sim.until(this.start(name))
  }
}
