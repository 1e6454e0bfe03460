import type { Caption } from '../marks.js'
import type { Scene } from '../scene.js'

/** A short story: the same script under one or more conditions. Its counters make its point for every seed. */
export interface Chapter extends Caption {
  /** By the title of a panel: its script, which resolves when the scene is over. */
  readonly scripts: Readonly<Record<string, (seed: number) => Promise<Scene>>>
}

/** The time that a scene goes on after its point is made. */
export const EPILOGUE_MS = 8
