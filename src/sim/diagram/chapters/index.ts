import type { DiagramPanel } from '../marks.js'
import type { Chapter } from './chapter.js'
import { commit } from './commit.js'
import { equivocation } from './equivocation.js'
import { flush } from './flush.js'
import { nacks } from './nacks.js'
import { orders } from './orders.js'
import { partition } from './partition.js'
import { restart } from './restart.js'

export const CHAPTERS: readonly Chapter[] = [nacks, orders, flush, restart, commit, equivocation, partition]

/** Runs the scripts of a chapter. */
export async function perform({ scripts }: Pick<Chapter, 'scripts'>, seed: number): Promise<DiagramPanel[]> {
  const panels: DiagramPanel[] = []
  for (const [title, script] of Object.entries(scripts)) panels.push({ title, marks: (await script(seed)).take() })
  return panels
}
