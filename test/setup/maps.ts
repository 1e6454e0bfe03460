import type { JoinOptions } from 'tutti'
import { type MapWatcher, ReplicatedMap } from 'tutti/map'
import { World } from './world.js'

/** Members a, b and c with one map. */
export async function mapWorld<V = unknown>(options: JoinOptions = {}) {
  const sim = new World({ seed: 7 }, { quorumMin: 1, ...options })
  const start = async (name: string, own: JoinOptions = {}) => {
    const group = await sim.member(name, own)
    return { group, map: await sim.until(ReplicatedMap.open<V>(group, 'data')) }
  }
  const [a, b, c] = [await start('a'), await start('b'), await start('c')]
  await sim.run(100)
  /** Cuts a member off until the others have excluded it. Returns a function that brings it back. */
  const exclude = async (name: 'b' | 'c') => {
    sim.partition([name])
    await sim.runUntil(() => a.group.view.members.length === 2)
    return async () => {
      sim.heal()
      await sim.runUntil(() => a.group.view.members.length === 3)
      await sim.run(300)
    }
  }
  return { sim, start, exclude, a, b, c }
}

/** Collects the events as `type key previous>value cause`. */
export function follow(watcher: MapWatcher<unknown>): string[] {
  const lines: string[] = []
  const read = async () => {
    for await (const { type, key, value, previous, cause } of watcher)
      lines.push(`${type} ${key} ${previous ?? ''}>${value ?? ''} ${cause}`)
    lines.push('end')
  }
  read().catch(error => lines.push(error.code))
  return lines
}
