import type { Scenario } from './scenario.js'

const LARGE = 'x'.repeat(1_000)
const BURST = 300

/** Checksums, slow links, and switches that do not pass every packet. */
export const links: Scenario[] = [
  {
    // A usual remedy for checksum errors of virtual networks.
    name: 'checksum offload may be switched off at any time',
    needs: ['ethtool'],
    seconds: 4,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(3)
      const switchOff = (i: number) => hosts[i].sh('ethtool -K eth0 tx off')
      switchOff(0)
      const members = lab.members(hosts)
      await lab.inOneView(members)
      for (const round of [1, 2]) {
        for (const member of members) {
          for (let i = 0; i < BURST; i++) member.command({ op: 'send', data: `${member.name} ${round} ${i} ${LARGE}` })
        }
        await Promise.all(members.map(member => member.deliversInAll(members.length * BURST * round)))
        switchOff(1)
      }
    },
  },
  {
    name: 'a member that receives no full-size packets does not stop the group',
    needs: ['nft', 'ethtool'],
    seconds: 15,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(4)
      // Without segmentation offload, the filter sees single packets and not trains.
      for (const host of hosts) host.sh('ethtool -K eth0 tx-udp-segmentation off gro off')
      const [a, b, c] = lab.members(hosts.slice(0, 3))
      await lab.inOneView([a, b, c])
      const last = lab.member(hosts[3], 'last')
      await lab.inOneView([a, b, c, last])
      await a.seesVoters()
      hosts[3].filter('netdev', 'type filter hook ingress device eth0 priority 0', 'meta length > 1414 drop')
      b.command({ op: 'send', data: 'L'.repeat(5_000) })
      c.kill('SIGTERM')
      await a.eventually(`sees that ${c.name} has left`, ({ names }) => !names.includes(c.name))
      await a.reaches(b)
    },
  },
  {
    name: 'groups that begin behind closed switch ports merge',
    seconds: 12,
    async play(lab) {
      const lan = lab.lan(3)
      // Spanning tree opens a port only after twice the delay.
      lan.switch.sh('ip link set br0 type bridge stp_state 1 forward_delay 300 hello_time 100')
      for (const host of lan.hosts)
        lan.switch.sh(`ip link set ${lan.portOf(host)} down`, `ip link set ${lan.portOf(host)} up`)
      const members = lab.members(lan.hosts)
      await Promise.all(members.map(member => member.enters()))
      await lab.inOneView(members)
      await members[1].reaches(members[0])
    },
  },
  {
    name: 'bad Wi-Fi excludes no member',
    seconds: 25,
    inFull: false,
    async play(lab) {
      const members = lab.members(lab.lan(3).hosts, ['--faults', 'loss=0.1,delay=0..200ms,reorder=0.1'])
      await lab.inOneView(members)
      const stop = lab.sendEvery(50, members)
      await members[0].deliversInAll(400, 60)
      const all = stop()
      await Promise.all(members.map(member => member.deliversInAll(all)))
      lab.expectNoExclusion(members)
    },
  },
  {
    name: 'a slow link with a deep queue excludes no member',
    needs: ['tc'],
    seconds: 25,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(3)
      for (const host of hosts) host.sh('tc qdisc add dev eth0 root tbf rate 10mbit burst 32kb latency 2000ms')
      const members = lab.members(hosts)
      await lab.inOneView(members)
      const sent = await Promise.all(members.map(member => member.sendFor(15, LARGE)))
      const all = sent.reduce((sum, count) => sum + count)
      await Promise.all(members.map(member => member.deliversInAll(all)))
      lab.expectNoExclusion(members)
    },
  },
]
