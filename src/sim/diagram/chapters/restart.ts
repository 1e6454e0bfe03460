import { MISSED } from '../dissector.js'
import { NAMES } from '../names.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS, listState } from './chapter.js'

const LANES = NAMES.slice(0, 3)
const [FIRST, SECOND, VICTIM] = LANES
const MESSAGES = 7

export const restart: Chapter = {
  name: 'restart',
  tab: 'Restart',
  title: 'A member restarts from its checkpoint and its log',
  text:
    'Every member writes the messages to its log. ' +
    `After message 3, ${VICTIM} also saves its state in a checkpoint. ` +
    `Later ${VICTIM} crashes, and the others continue without it. ` +
    `When ${VICTIM} restarts, it fetches only the messages that it has missed. ` +
    'It then restores the checkpoint, and replays the later messages from the log.',
  focus: ['data', 'transfer'],
  selected: VICTIM,
  scripts: { Recovery: perform },
}

async function perform(seed: number): Promise<Scene> {
  /** The state of each application: the messages so far. */
  const states = new Map<string, string[]>(LANES.map(lane => [lane, []]))
  const fetched: string[] = []
  const sources = { checkpoint: 0, log: 0, others: 0 }
  const scene: Scene = new Scene({
    seed,
    score: mark => {
      if (mark.kind === 'note' && mark.label.startsWith('restores'))
        sources.checkpoint = mark.label.split(' ').length - 1
      // The text of a message is its index.
      if (mark.kind === 'packet' && mark.label.startsWith(MISSED)) fetched.push(...mark.label.split(' '))
      if (mark.kind === 'delivery' && mark.isReplay) sources[fetched.includes(mark.label) ? 'others' : 'log']++
      const { checkpoint, log, others } = sources
      return [
        { label: 'From the checkpoint', value: `${checkpoint}` },
        { label: 'From its own log', value: `${log}` },
        { label: 'From another member', value: `${others}` },
        { label: 'Recovered', value: `${checkpoint + log + others} of ${MESSAGES}` },
      ]
    },
    join: lane => ({ log: { dir: 'log', sync: 'always' }, state: listState(states, scene, lane) }),
    onJoined: (group, lane) => group.on('message', message => states.get(lane)!.push(message.text())),
  })
  const { sim, groups } = scene
  const have = (count: number) => (): boolean => [...groups.keys()].every(lane => states.get(lane)!.length === count)
  const sendUpTo = async (last: number): Promise<void> => {
    for (let n = states.get(FIRST)!.length + 1; n <= last; n++) {
      await sim.run(n === 1 ? 3 : 8)
      scene.send(FIRST, `${n}`)
    }
    await sim.runUntil(have(last))
  }
  await scene.form(LANES)
  await scene.begin()
  await sendUpTo(3)
  await sim.until(groups.get(VICTIM)!.checkpoint())
  scene.note(VICTIM, `checkpoint: ${states.get(VICTIM)!.join(' ')}`, 'good')
  await sendUpTo(5)
  // The log is written meanwhile.
  await sim.run(25)
  scene.crash(VICTIM)
  states.set(VICTIM, [])
  await sim.runUntil(() => [FIRST, SECOND].every(lane => groups.get(lane)!.view.members.length === 2))
  await sendUpTo(MESSAGES)
  await sim.run(100)
  await sim.until(scene.start(VICTIM))
  await sim.runUntil(have(MESSAGES))
  await sim.run(EPILOGUE_MS)
  return scene
}
