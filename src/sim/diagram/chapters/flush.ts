import { NAMES } from '../names.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS } from './chapter.js'

const LANES = NAMES.slice(0, 5)
const [COORDINATOR, , , RECIPIENT, SENDER] = LANES
const SURVIVORS = LANES.length - 1

export const flush: Chapter = {
  name: 'flush',
  tab: 'Crash',
  title: 'A sender crashes halfway through a multicast',
  text:
    `Message 2 reaches only ${RECIPIENT} before ${SENDER} crashes. ` +
    `${COORDINATOR} coordinates a Paxos ballot on the next view (the list of members). ` +
    'Each “promise” says which messages a member has, and “fill” lists all of these messages. ' +
    `The members fetch message 2 from ${RECIPIENT}, and answer “filled”. ` +
    `Only after this flush does ${COORDINATOR} propose the view, so every survivor delivers message 2 first.`,
  focus: ['data', 'nack', 'repair', 'ballot'],
  selected: COORDINATOR,
  scripts: { 'View synchrony': perform },
}

async function perform(seed: number): Promise<Scene> {
  const holders = new Set<string>()
  const installed = new Set<string>()
  const scene = new Scene({
    seed,
    score: mark => {
      if (mark.kind === 'view') installed.add(mark.lane)
      if (mark.kind === 'delivery' && mark.label === '2' && mark.lane !== SENDER && !installed.has(mark.lane))
        holders.add(mark.lane)
      return [
        { label: 'Delivered message 2 before the view change', value: `${holders.size} of ${SURVIVORS}` },
        { label: 'Installed the new view', value: `${installed.size} of ${SURVIVORS}` },
      ]
    },
  })
  const { sim, groups } = scene
  await scene.form(LANES)
  await scene.begin()
  await sim.run(2)
  scene.send(SENDER, '1')
  await sim.run(10)
  // The recipient's heartbeats are lost until the ballot. They would tell the others of the message, and leave nothing
  // to flush.
  let hasBallot = false
  scene.loses = ({ lane, label }, to) => {
    hasBallot ||= label === 'prepare'
    return lane === SENDER ? to !== RECIPIENT : lane === RECIPIENT && label === 'heartbeat' && !hasBallot
  }
  scene.send(SENDER, '2')
  await sim.run(3)
  scene.crash(SENDER)
  await sim.runUntil(() => [...groups.values()].every(({ view }) => view.members.length === SURVIVORS))
  await sim.run(EPILOGUE_MS)
  return scene
}
