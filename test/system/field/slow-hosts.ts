import { mkdirSync, rmdirSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Lab } from '../lab/lab.js'
import type { Member } from '../lab/member.js'
import type { Scenario } from './scenario.js'

const CPU_GROUPS = '/sys/fs/cgroup/cpu'
const BLOCKABLE = fileURLToPath(new URL('programs/blockable.mjs', import.meta.url))
const blockableFor = (ms: number) => ['env', `NODE_OPTIONS=--import=${BLOCKABLE}`, `BLOCK_MS=${ms}`]

/** Read from JSON, because the linter refuses an object with a property `then`. */
const EXCLUDE_SLOW = JSON.parse('{"slowMember":{"afterMs":2000,"then":"exclude"}}')

/** Members that are slow, or that do not read. */
export const slowHosts: Scenario[] = [
  {
    name: 'a member with a tenth of a CPU stays in the group',
    needs: [`${CPU_GROUPS}/cpu.cfs_quota_us`],
    seconds: 20,
    inFull: false,
    async play(lab) {
      const members = lab.members(lab.lan(3).hosts)
      await lab.inOneView(members)
      const cpu = `${CPU_GROUPS}/tutti-field-${process.pid}`
      mkdirSync(cpu)
      lab.atEnd(() => {
        if (!members[2].hasEnded) writeFileSync(`${CPU_GROUPS}/cgroup.procs`, String(members[2].pid))
        rmdirSync(cpu)
      })
      writeFileSync(`${cpu}/cpu.cfs_period_us`, '100000')
      writeFileSync(`${cpu}/cpu.cfs_quota_us`, '10000')
      writeFileSync(`${cpu}/cgroup.procs`, String(members[2].pid))
      const stop = lab.sendEvery(10, members.slice(0, 2))
      await members[0].deliversInAll(1_500, 60)
      await members[2].deliversInAll(stop())
      lab.expectNoExclusion(members)
    },
  },
  {
    // A large JSON.parse, or a breakpoint. The last one to stand still is the most senior member, the coordinator.
    name: 'members return after their event loops were blocked for 4 s',
    seconds: 25,
    inFull: false,
    async play(lab) {
      const members = lab
        .lan(3)
        .hosts.map((host, i) => lab.member(host, 'xyz'[i], [], { through: blockableFor(4_000) }))
      await lab.inOneView(members)
      const [x, y, z] = members[0].names.map(name => members.find(member => member.name === name)!)
      const stop = lab.sendEvery(20, members)
      for (const [blocked, other] of [
        [z, y],
        [z, x],
        [x, z],
      ]) {
        await block(blocked)
        await Promise.all([blocked.reaches(other), other.reaches(blocked)])
        await lab.inOneView(members)
      }
      stop()
    },
  },
  {
    name: 'failureTimeoutMs: 2000 tolerates an event loop that is blocked for 800 ms',
    seconds: 8,
    async play(lab) {
      const join = { failureTimeoutMs: 2_000 }
      const members = lab
        .lan(3)
        .hosts.map((host, i) => lab.program(host, 'xyz'[i], 'member.mjs', { join }, blockableFor(800)))
      await lab.inOneView(members)
      for (const blocked of [members[2], members[0], members[2]]) {
        await block(blocked)
        await lab.keepView(members, 1)
      }
      lab.expectNoExclusion(members)
    },
  },
  {
    name: 'a member that does not read blocks the senders, and they name it',
    seconds: 6,
    inFull: false,
    async play(lab) {
      const [x, y] = await withIdleMember(lab, {})
      const isNamed = (member: Member) =>
        member.of('blocked').some(({ reason, waiting }) => reason === 'window' && waiting.includes('idle'))
      await Promise.all([x, y].map(member => member.eventually('waits for the member that does not read', isNamed)))
    },
  },
  {
    name: "slowMember with 'exclude' lets the group continue without a member that does not read",
    seconds: 10,
    inFull: true,
    async play(lab) {
      const [x] = await withIdleMember(lab, EXCLUDE_SLOW)
      // The excluded member returns and is excluded again, so the newest view can have three members.
      const hasExcluded = () => sizesOf(x).join().includes('3,2')
      await x.eventually('excludes the member that does not read', hasExcluded)
      await x.deliversInAll(x.of('message').length + 2_000)
    },
  },
]

/** Blocks the event loop of a member. Resolves when it runs again. */
async function block(member: Member): Promise<void> {
  const before = member.of('awake').length
  member.kill('SIGUSR2')
  await member.eventually('runs again', () => member.of('awake').length > before)
}

const sizesOf = (member: Member): number[] => member.of('view').map(({ members }) => members.length)

/** Two members that send without a pause, and one whose application reads nothing. */
async function withIdleMember(lab: Lab, join: object): Promise<Member[]> {
  const { hosts } = lab.lan(3)
  const senders = ['x', 'y'].map((name, i) => lab.program(hosts[i], name, 'member.mjs', { join, flood: true }))
  await lab.inOneView(senders)
  lab.program(hosts[2], 'idle', 'idle.mjs')
  // The member may be excluded again at once.
  await Promise.all(senders.map(sender => sender.eventually('has seen 3 members', () => sizesOf(sender).includes(3))))
  return senders
}
