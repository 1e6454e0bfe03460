import { withMembers } from '../entries/measure.mjs'

const MEMBER = new URL('./member.mjs', import.meta.url)
export const WARM_UP_TURNS = 2

/** Calls `use` with three member processes. @param build  the directory of another build. Default: this one */
export const withMachines = (use, build) => withMembers(use, MEMBER, { build })

/** Returns the mean time of each step. The steps take turns, after a warm-up. */
export async function alternate(turns, steps) {
  const sums = steps.map(() => 0)
  for (let turn = -WARM_UP_TURNS; turn < turns; turn++) {
    for (const [i, step] of steps.entries()) {
      const { ms } = await step()
      if (turn >= 0) sums[i] += ms
    }
  }
  return sums.map(sum => sum / turns)
}

/** A step in which the first member makes that many calls. */
export const callStep = (members, call, count) => () => members[0].ask(['repeat', { call, count }])

/** Creates a state with that many objects at the first member, and returns a step in which the second one opens it. */
export async function snapshotStep(members, orders) {
  await members[0].ask(['book', { orders, keeps: true }])
  return () => members[1].ask(['book', { orders: 0 }])
}
