import type { SeededRandom } from '../../../src/sim/random.js'

/** The key of each member, by name. */
export type List = Readonly<Record<string, string>>

export const nameOf = (number: number): string => `m${String(number).padStart(2, '0')}`
export const faultsMaxOf = (list: List): number => (Object.keys(list).length - 1) / 3

/**
 * Draws the next list of a group: it grows, shrinks, or replaces members or their keys. The list has at most k faulty
 * members, and a faulty name gets no new key, because the checkers know members by name.
 * @param unused  the first number that no name has had
 * @param mayResize  whether the size may change
 */
export function drawChange(
  list: List,
  faulty: ReadonlySet<string>,
  unused: number,
  mayResize: boolean,
  random: SeededRandom,
): List {
  const names = Object.keys(list)
  const k = faultsMaxOf(list)
  const size = mayResize && random.chance(k === 1 ? 0.25 : 0.6) ? (k === 1 ? 7 : names.length - 3) : names.length
  const next = { ...list }
  const present = (): string[] => Object.keys(next).filter(name => next[name] === list[name])
  const suspects = (): string[] => present().filter(name => faulty.has(name))
  while (suspects().length > (size - 1) / 3) delete next[random.pick(suspects())]
  while (present().length > size) delete next[random.pick(present())]
  for (let left = size === names.length ? 1 + random.below(k) : 0; left > 0; left--) {
    const name = random.pick(suspects().length > 0 && random.chance(0.4) ? suspects() : present())
    if (faulty.has(name) || random.chance(0.3)) delete next[name]
    else next[name] += '+'
  }
  for (let number = unused; Object.keys(next).length < size; number++) next[nameOf(number)] = nameOf(number)
  return next
}
