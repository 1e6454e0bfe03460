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
      // A member waits longer before each further return, so they take turns unless one of them owns the data.
      const group = { label, members, stallers: load.load === 'ephemerals' ? 1 : members.length }
      groups.push(group)
      group.pids = (await all(members, 'open')).map(({ pid }) => pid)
      for (let i = 0; i < group.stallers; i++) await members[i].ask(['prepare', i === 0])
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

/** Stops a member until the others have excluded it and changed the data. */
async function stall({ members, pids, stallers }, round) {
  const place = round % stallers
  const [staller, others] = [members[place], members.toSpliced(place, 1)]
  await all(members, 'reset')
  const [{ seconds }] = await Promise.all([
    staller.ask(['stall', round]),
    others[0].ask(['meanwhile', round]).finally(() => process.kill(pids[place], 'SIGCONT')),
  ])
  const [a, b, c] = await all([...others, staller], 'figures')
  const exclusions = a.exclusions + b.exclusions + c.exclusions
  return { seconds, turnMs: c.longestMs, othersTurnMs: Math.max(a.longestMs, b.longestMs), exclusions }
}
