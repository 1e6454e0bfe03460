import { type Chapter, EPILOGUE_MS } from './chapters/chapter.js'
import { NAMES } from './names.js'
import { Scene } from './scene.js'

const LANES = NAMES.slice(0, 4)
const [FIRST, SECOND, UNLUCKY, VICTIM] = LANES

/** The shortest story of the library, for a still picture. */
export const overture: Omit<Chapter, 'name' | 'tab' | 'selected'> = {
  title: 'A loss, its repair and a view change',
  text:
    `${UNLUCKY} misses message 1, asks for it with a NACK, and delivers both messages in order. ` +
    `Then ${VICTIM} crashes, and the others agree on a view without it.`,
  focus: ['data', 'nack', 'repair', 'ballot'],
  scripts: { Overture: perform },
}

async function perform(seed: number): Promise<Scene> {
  const scene = new Scene({ seed, score: () => [] })
  const { sim, groups } = scene
  await scene.form(LANES)
  await scene.begin()
  // The sender's tail probe is lost too, so that the second message reveals the gap.
  scene.loses = ({ lane }, to) => lane === FIRST && to === UNLUCKY
  await sim.run(2)
  scene.send(FIRST, '1')
  await sim.run(9)
  scene.loses = () => false
  scene.send(FIRST, '2')
  await sim.run(24)
  scene.crash(VICTIM)
  await sim.runUntil(() => [...groups.values()].every(({ view }) => view.members.length === groups.size))
  await sim.run(EPILOGUE_MS)
  scene.send(SECOND, '3')
  await sim.run(EPILOGUE_MS)
  return scene
}
