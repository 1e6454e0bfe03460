import type { Order } from '../../../base/types.js'
import { NAMES } from '../names.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS } from './chapter.js'

const LANES = NAMES.slice(0, 4)
const [SEQUENCER, ASKER, ANSWERER, FAR] = LANES
const SLOW_MS = 22
const MESSAGES = ['Q', 'A', 'X', 'Y']

export const orders: Chapter = {
  name: 'orders',
  tab: 'Order',
  title: 'The same messages in three orders',
  text:
    `${ASKER} sends a question (Q), which is slow to reach ${FAR}. ${ANSWERER} sends the answer (A). ` +
    'Later, two members send X and Y at the same time. In FIFO order, the answer overtakes the question. ' +
    'Causal order delays the answer until the question has arrived. ' +
    `Only total order also delivers X and Y in the same order everywhere: ${SEQUENCER}, the sequencer, decides it.`,
  focus: ['data', 'order'],
  selected: FAR,
  tinted: MESSAGES,
  scripts: {
    'FIFO order': seed => perform(seed, 'fifo'),
    'Causal order': seed => perform(seed, 'causal'),
    'Total order': seed => perform(seed, 'total'),
  },
}

async function perform(seed: number, order: Order): Promise<Scene> {
  const sequences = new Map(LANES.map(lane => [lane, '']))
  const asked = new Set<string>()
  let delivered = 0
  const scene: Scene = new Scene({
    seed,
    score: mark => {
      if (mark.kind === 'delivery') sequences.set(mark.lane, sequences.get(mark.lane) + mark.label)
      const all = [...sequences.values()]
      // A member that is merely behind another one has no sequence of its own.
      const longest = all.filter(one => !all.some(other => other !== one && other.startsWith(one)))
      return [
        { label: 'Answers too early', value: `${all.filter(one => /^[^Q]*A/.test(one)).length}` },
        { label: 'Different sequences', value: `${new Set(longest).size}` },
      ]
    },
    join: () => ({ order }),
    onJoined: (group, lane) =>
      group.on('message', message => {
        delivered++
        if (message.text() === 'Q') asked.add(lane)
        if (message.text() === 'A' && !asked.has(lane)) scene.note(lane, 'an answer without a question', 'bad')
        if (lane === ANSWERER && message.text() === 'Q') scene.sim.at(scene.sim.nowMs + 3, () => scene.send(lane, 'A'))
      }),
  })
  const { sim } = scene
  await scene.form(LANES)
  await scene.begin()
  await sim.run(2)
  const restore = sim.impair({ delayMs: [SLOW_MS, SLOW_MS] }, { from: ASKER, to: FAR })
  scene.send(ASKER, 'Q')
  await sim.run(1)
  restore()
  await sim.run(2 * SLOW_MS - 4)
  scene.send(ASKER, 'X')
  scene.send(FAR, 'Y')
  await sim.runUntil(() => delivered === MESSAGES.length * LANES.length)
  await sim.run(EPILOGUE_MS)
  return scene
}
