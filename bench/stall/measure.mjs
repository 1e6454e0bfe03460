import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'

const MEMBER = new URL('./member.mjs', import.meta.url)

export const SIZES = { ephemerals: 600_000, watchers: 1_000, watched: 50_000, retained: 100_000 }

const text = count => count.toLocaleString('en-US')

export const loadsOf = ({ ephemerals, watchers, watched, retained }) => [
  { load: 'ephemerals', size: ephemerals, label: `${text(ephemerals)} ephemeral entries` },
  { load: 'watchers', size: watched, watchers, label: `${text(watchers)} watchers, ${text(watched)} changed entries` },
  { load: 'retained', size: retained, label: `${text(retained)} retained values` },
]

/** Runs a group of three for each load, until the caller stops. Yields a list of `[label, figures]` for each round. */
export async function* measure(loads) {
  const groups = []
  try {
    for (const { label, ...load } of loads) {
      const options = { ...freeGroup(), interface: '127.0.0.1', ...load }
      const members = ['a', 'b', 'c'].map(name => new Forked(MEMBER, { ...options, name }))
      const group = { label, members }
      groups.push(group)
      group.pid = (await all(members, 'open'))[2].pid
      await members[2].ask(['prepare'])
    }
    for (let round = 1; ; round++) {
      const rows = []
      for (const group of groups) rows.push([group.label, await stall(group, round)])
      yield rows
    }
  } finally {
    await Promise.all(groups.flatMap(({ members }) => members.map(member => member.stop())))
  }
}

const all = (members, command) => Promise.all(members.map(member => member.ask([command])))

/** Stops the last member until the others have excluded it and changed the data. */
async function stall({ members, pid }, round) {
  await all(members, 'reset')
  const [{ seconds }] = await Promise.all([
    members[2].ask(['stall', round]),
    members[0].ask(['meanwhile', round]).finally(() => process.kill(pid, 'SIGCONT')),
  ])
  const [a, b, c] = await all(members, 'figures')
  const exclusions = a.exclusions + b.exclusions + c.exclusions
  return { seconds, turnMs: c.longestMs, othersTurnMs: Math.max(a.longestMs, b.longestMs), exclusions }
}
