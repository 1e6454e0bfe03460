import { NAMES } from '../names.js'
import { Scene } from '../scene.js'
import { type Chapter, EPILOGUE_MS } from './chapter.js'

/** In the middle, so that its arrows spread both ways. */
const SENDER = NAMES[7]

export const nacks: Chapter = {
  name: 'nacks',
  tab: 'NACKs',
  title: 'A few NACKs speak for everyone',
  text:
    `All 15 receivers lose message 1 from ${SENDER}, and notice the loss when message 2 arrives. ` +
    'Each receiver waits for a random time, and then asks for message 1 with a negative acknowledgement (NACK). ' +
    'A receiver that hears another NACK first suppresses its own. ' +
    'Without the wait, the repair comes sooner, but all 15 NACKs flood the sender.',
  focus: ['data', 'nack', 'repair'],
  selected: NAMES[2],
  scripts: {
    'With suppression': seed => perform(seed, true),
    'Without suppression': seed => perform(seed, false),
  },
}

async function perform(seed: number, waits: boolean): Promise<Scene> {
  const noticed = new Set<string>()
  let sent = 0
  let suppressed = 0
  let delivered = 0
  const scene: Scene = new Scene({
    seed,
    score: mark => {
      // The only message that arrives without a repair is the second one, which reveals the gap.
      if (mark.kind === 'knowledge' && mark.cause?.type === 'data') noticed.add(mark.lane)
      if (mark.kind === 'packet' && mark.type === 'nack') sent++
      if (mark.kind === 'suppression') suppressed++
      return [
        { label: 'Losses noticed', value: `${noticed.size}` },
        { label: 'NACKs sent', value: `${sent}` },
        { label: 'Suppressed', value: `${suppressed}` },
      ]
    },
    onJoined: group => group.on('message', () => delivered++),
    // No option turns suppression off. But a member whose random numbers are all zero draws a wait of zero.
    ports: ports => ({ ...ports, random: { next: () => (waits || scene.nowMs < 0 ? ports.random.next() : 0) } }),
  })
  const { sim } = scene
  await scene.form(NAMES)
  await scene.begin()
  // The sender's tail probe is lost too, so that the second message reveals the gap.
  scene.loses = ({ lane }) => lane === SENDER
  await sim.run(2)
  scene.send(SENDER, '1')
  await sim.run(6)
  scene.loses = () => false
  scene.send(SENDER, '2')
  await sim.runUntil(() => delivered === 2 * NAMES.length)
  await sim.run(EPILOGUE_MS)
  return scene
}
