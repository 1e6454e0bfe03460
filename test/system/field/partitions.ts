import type { Member } from '../lab/member.js'
import type { Scenario } from './scenario.js'

export const partitions: Scenario[] = [
  {
    name: 'the side without a quorum has no leader',
    seconds: 8,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(3)
      const members = lan.hosts.map((host, i) => lab.program(host, 'xyz'[i], 'member.mjs'))
      await lab.inOneView(members)
      await members[0].seesVoters()
      await Promise.all(members.map(member => member.eventually('has a leader', () => leaderOf(member) !== null)))
      const old = members.findIndex(({ name }) => name === leaderOf(members[0]))
      const others = members.filter((_, i) => i !== old)
      const names = others.map(({ name }) => name)
      lan.cut(lan.hosts[old])
      await members[old].eventually('has no leader', member => leaderOf(member) === null)
      const hasNew = (member: Member) => names.includes(leaderOf(member) ?? '')
      await Promise.all(others.map(other => other.eventually('has a new leader', hasNew)))
      lan.heal(lan.hosts[old])
      await lab.inOneView(members)
      await members[old].eventually('has the leader of the others', hasNew)
    },
  },
]

/** Name of the leader that a member knows now; null if there is none. */
const leaderOf = (member: Member): string | null => member.of('leader').at(-1)?.name ?? null
