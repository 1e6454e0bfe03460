import type { Stay } from './life.js'

/**
 * Divides the lineages of a group with logs into eras. A restart of the whole group may lose the last messages that were not durable, and then assigns their
 * indices again. No incarnation outlives such a restart, so views that share one belong to the same era.
 */
export function assignEras(stays: readonly Stay[]): void {
  const eras = new Map<string, string>()
  for (const stay of stays.toSorted((a, b) => a.id - b.id)) {
    const keys = [...stay.incarnations].map(incarnation => `${stay.lineage} ${incarnation}`)
    stay.era = keys.map(key => eras.get(key)).find(era => era !== undefined) ?? stay.view
    for (const key of keys) eras.set(key, stay.era)
  }
}
