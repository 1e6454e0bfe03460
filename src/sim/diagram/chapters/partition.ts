import { NAMES } from '../names.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS, listState } from './chapter.js'

const LANES = NAMES.slice(0, 5)
const [MAJORITY, MINORITY] = [LANES.slice(0, 3), LANES.slice(3)]
const [SENDER, WAITER] = [MAJORITY[0], MINORITY[1]]

export const partition: Chapter = {
  name: 'partition',
  tab: 'Partition',
  title: 'The network splits, and heals',
  text:
    'Neither side can tell a partition from a crash, but a new view (the list of members) needs three of five votes. ' +
    'The majority installs a new view, and delivers message B. ' +
    `${MINORITY.join(' and ')} are blocked, so message C has to wait. ` +
    'When the network heals, they learn that they were excluded, join again, and restore the majority’s state. ' +
    'Then all members deliver C.',
  focus: ['data', 'ballot', 'transfer'],
  selected: WAITER,
  tinted: ['A', 'B', 'C'],
  scripts: { 'Primary partition': perform },
}

async function perform(seed: number): Promise<Scene> {
  const states = new Map<string, string[]>(LANES.map(lane => [lane, []]))
  const shown: Record<string, string> = {}
  const scene: Scene = new Scene({
    seed,
    score: mark => {
      if (mark.kind === 'delivery') shown[mark.lane] = `${shown[mark.lane] ?? ''} ${mark.label}`
      if (mark.kind === 'note' && mark.tone === 'good') shown[mark.lane] = mark.label.replace('restores', '')
      return [SENDER, WAITER].map(lane => ({ label: `State of ${lane}`, value: shown[lane]?.trim() ?? '–' }))
    },
    join: lane => ({ state: listState(states, scene, lane) }),
    onJoined: (group, lane) => group.on('message', message => states.get(lane)!.push(message.text())),
  })
  const { sim, groups, lanes } = scene
  await scene.form(LANES)
  await scene.begin()
  await sim.run(2)
  scene.send(SENDER, 'A')
  await sim.run(35)
  scene.split(MINORITY[0])
  await sim.runUntil(() => MAJORITY.every(lane => groups.get(lane)!.view.members.length === MAJORITY.length))
  await sim.runUntil(() => MINORITY.every(lane => lanes.get(lane) === 'blocked'))
  await sim.run(20)
  scene.send(SENDER, 'B')
  await sim.run(10)
  scene.note(WAITER, 'wants to send C')
  const sent = groups.get(WAITER)!.send('C')
  await sim.run(500)
  scene.split(null)
  await sim.until(sent)
  await sim.runUntil(() => [...states.values()].every(state => state.includes('C')))
  await sim.run(EPILOGUE_MS)
  return scene
}
