import type { NetworkPort } from '../../../base/ports.js'
import { ByzantineDissector } from '../byzantine-dissector.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS } from './chapter.js'

/** The first name in the alphabet is the first primary. */
const MEMBERS = ['bass', 'cello', 'viola', 'violin']
const [PRIMARY, ...HONEST] = MEMBERS
const TWIN = `${PRIMARY}′`
const DECEIVED = HONEST.at(-1)!

export const equivocation: Chapter = {
  name: 'equivocation',
  tab: 'Byzantine',
  title: 'The primary tells two stories',
  text:
    `The primary, ${PRIMARY}, proposes the next entry of a ledger. It cheats by using its key in two processes: ` +
    `one proposes A to cello and viola, and the other proposes B to ${DECEIVED}. ` +
    'A member votes “prepare” for the proposal that it has seen, and “commit” once three of the four members agree. ' +
    'Three commits decide, so only one proposal can win. ' +
    `${DECEIVED} learns the decision, and the two signed proposals prove that ${PRIMARY} lied.`,
  focus: ['vote', 'transfer', 'nack', 'repair'],
  selected: DECEIVED,
  tinted: ['A', 'B'],
  scripts: { 'Byzantine agreement (PBFT)': perform },
}

async function perform(seed: number): Promise<Scene> {
  const proposed = new Set<string>()
  const firsts = new Map<string, string>()
  const accusers = new Set<string>()
  const awaited = new Set(HONEST.flatMap(lane => [`${lane} delivers`, `${lane} convicts`]))
  const networks = new Map<string, NetworkPort>()
  const members = Object.fromEntries(MEMBERS.map(name => [name, name]))
  const scene: Scene = new Scene({
    seed,
    dissector: new ByzantineDissector(MEMBERS),
    score: mark => {
      if (mark.kind === 'packet' && /^propose [AB]$/.test(mark.label)) proposed.add(mark.label)
      if (mark.kind === 'delivery' && HONEST.includes(mark.lane) && !firsts.has(mark.lane))
        firsts.set(mark.lane, mark.label)
      if (mark.kind === 'note' && HONEST.includes(mark.lane)) accusers.add(mark.lane)
      const agreeing = [...firsts.values()].filter(label => label === 'A').length
      return [
        { label: 'Proposals for one entry', value: `${proposed.size}` },
        { label: 'Honest members that decided A', value: `${agreeing} of ${HONEST.length}` },
        { label: 'Have the proof', value: `${accusers.size} of ${HONEST.length}` },
      ]
    },
    join: lane => {
      const name = lane === TWIN ? PRIMARY : lane
      return { name, byzantine: { key: name, members, twin: lane === TWIN } }
    },
    ports: (ports, lane) => {
      networks.set(lane, ports.network)
      return ports
    },
    onJoined: (group, lane) => {
      group.on('message', () => awaited.delete(`${lane} delivers`))
      group.on('faulty', ({ member }) => {
        if (awaited.delete(`${lane} convicts`)) scene.note(lane, `${member.name} lied`, 'bad')
      })
    },
  })
  const { sim } = scene
  /** A process of the liar sends its multicasts only to its own audience. */
  const confine = (lane: string, audience: readonly string[]): void => {
    const network = networks.get(lane)!
    network.multicast = (bytes, offset, length, packetBytes) => {
      for (const to of audience) network.unicast(networks.get(to)!.endpoint, bytes, offset, length, packetBytes)
    }
  }
  sim.auditor.faulty.add(PRIMARY)
  await scene.form(MEMBERS, null)
  await sim.until(scene.start(TWIN))
  confine(PRIMARY, HONEST.slice(0, -1))
  confine(TWIN, [DECEIVED])
  await scene.begin()
  await sim.run(2)
  scene.send(PRIMARY, 'A')
  scene.send(TWIN, 'B')
  await sim.run(1)
  // The second process has told its lie, and says no more.
  networks.get(TWIN)!.unicast = () => {}
  await sim.runUntil(() => awaited.size === 0)
  await sim.run(EPILOGUE_MS)
  return scene
}
