import type { Health, MemberHealth } from './types.js'

/** The health of a Byzantine group with these members. */
export function healthOf(members: readonly MemberHealth[], primary: string): Health {
  const faultsMax = Math.floor((members.length - 1) / 3)
  const faults = members.filter(({ condition, isConvicted }) => condition !== 'up' || isConvicted).length
  return { primary, faultsMax, faultsLeft: faultsMax - faults, members }
}

/**
 * Returns the health that most of these members report, so that a faulty member cannot slander another. Undefined if
 * there are no reports.
 */
export function commonHealth(all: readonly Health[]): Health | undefined {
  if (all.length === 0) return undefined
  const namesIn = ({ members }: Health): string => JSON.stringify(members.map(({ name }) => name))
  const names = commonest(all.map(namesIn))
  const alike = all.filter(health => namesIn(health) === names)
  const members = alike[0].members.map(({ name }, rank): MemberHealth => {
    const seen = alike.map(({ members }) => members[rank])
    const heights = seen.flatMap(({ height }) => height ?? []).sort((a, b) => a - b)
    return {
      name,
      condition: commonest(seen.map(({ condition }) => condition)),
      isConvicted: commonest(seen.map(({ isConvicted }) => isConvicted)),
      height: heights[heights.length >> 1] ?? null,
    }
  })
  return healthOf(members, commonest(alike.map(({ primary }) => primary)))
}

function commonest<T>(values: readonly T[]): T {
  const count = (value: T): number => values.filter(each => each === value).length
  return values.reduce((best, value) => (count(value) > count(best) ? value : best))
}

/** Returns a text such as "west is down; one more fault would stop the group". */
export function healthText({ members, faultsMax, faultsLeft }: Health): string {
  const faults = members.flatMap(({ name, condition, isConvicted }) => {
    const words = [...(isConvicted ? ['convicted'] : []), ...(condition === 'up' ? [] : [condition])]
    return words.length === 0 ? [] : `${name} is ${words.join(' and ')}`
  })
  const margin =
    faultsLeft < 0
      ? `that is more than the ${faultsMax} that the group tolerates`
      : faultsLeft === 0
        ? 'one more fault would stop the group'
        : `the group tolerates ${faultsLeft}${faults.length > 0 ? ' more' : ''} fault${faultsLeft > 1 ? 's' : ''}`
  return `${faults.join(', ') || 'all members are up'}; ${margin}`
}
