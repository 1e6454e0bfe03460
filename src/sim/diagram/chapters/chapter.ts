import { json } from 'node:stream/consumers'
import type { GroupState } from '../../../base/types.js'
import type { Caption } from '../marks.js'
import type { Scene } from '../scene.js'

/** A short story: the same script under one or more conditions. Its counters make its point for every seed. */
export interface Chapter extends Caption {
  /** The script of each panel, by its title. A script resolves when its scene is over. */
  readonly scripts: Readonly<Record<string, (seed: number) => Promise<Scene>>>
}

/** The time that a scene goes on after its point is made. */
export const EPILOGUE_MS = 8

/** The state of an application that keeps the texts of all messages in `lists`, by lane. */
export const listState = (lists: Map<string, string[]>, scene: Scene, lane: string): GroupState => ({
  snapshot: () => JSON.stringify(lists.get(lane)),
  restore: async chunks => {
    const list = (await json(chunks)) as string[]
    lists.set(lane, list)
    scene.note(lane, `restores ${list.join(' ')}`, 'good')
  },
})
