import { join } from 'node:path'
import type { MemberOverview } from 'tutti/observe'
import { MAIN, type Member, WITHOUT_KOFFI } from '../lab/member.js'
import type { Scenario } from './scenario.js'

/** Networks without multicast: the members list each other in `--peers`. */
export const peers: Scenario[] = [
  {
    // `tasks.app` in Swarm, or a headless service in Kubernetes.
    name: 'a name among the peers stands for all its addresses',
    seconds: 3,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(3)
      for (const host of hosts) host.setNames({ app: ['10.77.0.1', '10.77.0.2', '10.77.0.3'] })
      // The replica with the first address is down.
      await lab.inOneView(lab.members(hosts.slice(1), ['--peers', 'app:7475']))
    },
  },
  {
    // A reload starts the new processes while the old ones still have the listed ports.
    name: 'a new host finds members that are not on the listed port',
    seconds: 4,
    async play(lab) {
      const [a, b] = lab.lan(2).hosts
      const old = lab.member(a, 'old', ['--peers', '10.77.0.1'])
      await old.sees(1)
      const successor = lab.member(a, 'successor', ['--peers', '10.77.0.1'])
      await lab.inOneView([old, successor])
      await old.leave()
      await lab.inOneView([successor, lab.member(b, 'added', ['--peers', '10.77.0.1, 10.77.0.2'])])
    },
  },
  {
    name: 'tutti top reaches all peers on a private network beside that of the default route',
    seconds: 6,
    async play(lab) {
      const { hosts } = lab.lan(2, { hasGateway: false })
      hosts[0].sh(
        'ip link add wan up type veth peer uplink',
        'ip link set uplink up',
        'ip address add 10.88.0.1/24 dev wan',
        'ip route add default dev wan',
      )
      const args = ['--peers', '10.77.0.1,10.77.0.2']
      await lab.inOneView(hosts.map((host, i) => lab.member(host, 'xy'[i], args, { group: 'orders' })))
      for (const host of hosts) {
        const top = lab.command(host, `top at ${host.name}`, process.execPath, MAIN, 'top', 'orders', '--json', ...args)
        await top.ends()
        const members: MemberOverview[] = top.events[0].views[0].members
        const silent = members.find(({ report }) => report === undefined)
        if (silent !== undefined) throw new Error(`${top.name} has no answer from ${silent.name}`)
      }
    },
  },
  {
    name: 'a host without a default route joins peers that do not list it',
    seconds: 3,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(2, { hasGateway: false })
      await lab.inOneView(lab.members(hosts, ['--peers', '10.77.0.1']))
    },
  },
  {
    // Docker Compose and Kubernetes publish a name only when its container runs.
    name: 'a name among the peers may appear later',
    seconds: 5,
    inFull: true,
    async play(lab) {
      const [a, b] = lab.lan(2).hosts
      const both = { a: ['10.77.0.1'], b: ['10.77.0.2'] }
      a.setNames({ a: both.a })
      b.setNames(both)
      const args = ['--peers', 'a:7475,b:7475']
      const x = lab.member(a, 'x', args)
      await x.sees(1)
      a.setNames(both)
      await lab.inOneView([x, lab.member(b, 'y', args)])
    },
  },
  {
    name: 'a seed that lists only itself joins the member that lists it, also after a restart',
    seconds: 4,
    inFull: true,
    async play(lab) {
      const [a, b] = lab.lan(2).hosts
      const args = ['--peers', '10.77.0.1:7475']
      const other = lab.member(b, 'other', args)
      await other.sees(1)
      for (let start = 0; start < 2; start++) {
        const seed = lab.member(a, 'seed', args)
        await lab.inOneView([other, seed])
        await seed.reaches(other)
        seed.kill('SIGKILL')
        await seed.ended
      }
    },
  },
  {
    name: 'incomplete lists: members that have begun alone merge, although only one of each pair lists the other',
    seconds: 6,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(4)
      lan.cut(lan.hosts[0])
      const members = lab.members(lan.hosts, ['--peers', '10.77.0.1:7475'])
      for (const member of members) await member.sees(1)
      lan.heal(lan.hosts[0])
      await lab.inOneView(members)
    },
  },
  {
    name: 'incomplete lists: a joiner lists only the junior member',
    seconds: 4,
    async play(lab) {
      const members: Member[] = []
      for (const [i, host] of lab.lan(3).hosts.entries()) {
        members.push(lab.member(host, `m${i}`, ['--peers', `10.77.0.${Math.max(i, 1)}:7475`]))
        await lab.inOneView(members)
      }
    },
  },
  {
    name: 'incomplete lists: members with logs restart without their seed',
    seconds: 6,
    async play(lab) {
      const { hosts } = lab.lan(3)
      const start = (i: number) =>
        lab.member(hosts[i], `m${i}`, ['--peers', '10.77.0.1:7475', '--log', join(lab.folder, `log-${i}`)])
      const before = [0, 1, 2].map(start)
      await lab.inOneView(before)
      for (const member of before) await member.seesVoters()
      before[0].send('kept', 'kept', { order: 'total', safe: true, durable: true })
      await before[0].eventually('has a confirmation', ({ unanswered }) => unanswered === 0)
      // No member may have the time for a view without the others.
      for (const member of before) member.kill('SIGSTOP')
      for (const member of before) member.kill('SIGKILL')
      for (const member of before) await member.ended
      const after = [1, 2].map(start)
      await lab.inOneView(after)
      for (const member of after) await member.delivers('kept')
    },
  },
  {
    name: 'containers that restart in turn may get new addresses',
    seconds: 8,
    async play(lab) {
      const lan = lab.lan(3)
      const numbers = [1, 2, 3]
      const publish = () => {
        const names = Object.fromEntries(numbers.map((number, i) => [`app-${i}`, [`10.77.0.${number}`]]))
        for (const host of lan.hosts) host.setNames(names)
      }
      const start = (i: number) => lab.member(lan.hosts[i], `app-${i}`, ['--peers', 'app-0:7475,app-1:7475,app-2:7475'])
      publish()
      const members = numbers.map((_, i) => start(i))
      await lab.inOneView(members)
      for (const i of members.keys()) {
        members[i].kill('SIGTERM')
        await members[i].ended
        numbers[i] += 10
        lan.setAddress(lan.hosts[i], numbers[i])
        publish()
        members[i] = start(i)
        await lab.inOneView(members)
      }
      await members[2].reaches(members[0])
    },
  },
  {
    // Docker's rules for `-p 7475:7475/udp`. All containers have the same private address.
    name: 'containers behind published ports stay together, and restart from their logs',
    seconds: 10,
    inFull: true,
    async play(lab) {
      const containers = lab.lan(3).hosts.map((host, i) => {
        const container = lab.host(`container-${i}`)
        host.sh(
          `ip link add docker0 type veth peer name eth0 netns ${container.name}`,
          'ip addr add 172.17.0.1/24 dev docker0; ip link set docker0 up; echo 1 > /proc/sys/net/ipv4/ip_forward',
        )
        host.nft(
          'add table ip nat',
          'add chain ip nat pre { type nat hook prerouting priority -100; }',
          'add chain ip nat post { type nat hook postrouting priority 100; }',
          `add rule ip nat pre ip daddr 10.77.0.${i + 1} udp dport 7475 dnat to 172.17.0.2:7475`,
          'add rule ip nat post ip saddr 172.17.0.0/24 masquerade',
        )
        container.sh('ip addr add 172.17.0.2/24 dev eth0; ip link set eth0 up; ip route add default via 172.17.0.1')
        return container
      })
      for (let life = 0; life < 2; life++) {
        const members = containers.map((container, i) =>
          lab.member(container, `m${i}`, [
            '--peers',
            '10.77.0.1,10.77.0.2,10.77.0.3',
            '--log',
            join(lab.folder, `log-${i}`),
          ]),
        )
        await lab.inOneView(members)
        for (const member of members) await member.seesVoters()
        await lab.inOneView(members)
        await lab.keepView(members, 2)
        for (const [i, member] of members.entries()) await member.reaches(members[(i + 1) % members.length])
        for (const member of members) member.kill('SIGSTOP')
        for (const member of members) member.kill('SIGKILL')
        for (const member of members) await member.ended
      }
    },
  },
  {
    name: 'the error for a port in use names the port',
    seconds: 2,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const bind = `for (let port = 7475; port <= 7490; port++)
        require('dgram').createSocket('udp4').bind(port, () => port === 7490 && console.log('{"event":"bound"}'))`
      await lab.command(host, 'other', process.execPath, '-e', bind).first('bound')
      const members = [lab.member(host, 'x'), lab.member(host, 'y', ['--peers', '10.77.0.1:7475'])]
      for (const member of members) {
        const code = await member.ends()
        if (code !== 1 || !member.stderr.includes('7475')) throw new Error(`exit code ${code}; ${member.state}`)
      }
    },
  },
  {
    // The system passes open sockets to child processes that are started without care, and they would keep the port.
    name: 'a helper process that outlives its member does not keep the port',
    seconds: 5,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      for (const through of [[], WITHOUT_KOFFI]) {
        for (let start = 0; start < 2; start++) await lab.program(host, 'x', 'with-helper.mjs', {}, through).enters()
      }
    },
  },
]
