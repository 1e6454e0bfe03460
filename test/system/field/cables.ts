import { setTimeout as delay } from 'node:timers/promises'
import type { Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import type { Member } from '../lab/member.js'
import type { Scenario } from './scenario.js'

/** Hosts with several links, or with none for a while. The drill has the faults of a single link. */
export const cables: Scenario[] = [
  {
    name: 'laptops get from their cables to Wi-Fi',
    seconds: 6,
    async play(lab) {
      const { hosts } = lab.lan(3)
      addNetwork(lab, hosts)
      const members = lab.members(hosts)
      await lab.inOneView(members)
      for (const host of hosts) host.sh('ip link del eth0', 'ip route replace default dev wlan0')
      await Promise.all([members[0].reaches(members[2]), members[2].reaches(members[1])])
    },
  },
  {
    name: 'a server with a second network says once that its link is down, and stays',
    seconds: 8,
    async play(lab) {
      const lan = lab.lan(3)
      addNetwork(lab, lan.hosts)
      const [x, y, z] = lab.members(lan.hosts)
      await lab.inOneView([x, y, z])
      await z.seesVoters()
      lan.hosts[2].sh('ip link set eth0 down')
      await lab.until('z waits for its link', () => /waits: the link|"remedy":"the link/.test(outputOf(z)))
      await delay(1_500)
      if (z.stderr.match(/TUTTI_LINK/g)?.length !== 1 || /reform|firewall/.test(outputOf(z)))
        throw new Error(outputOf(z))
      lan.hosts[2].sh('ip link set eth0 up')
      await lab.inOneView([x, y, z])
    },
  },
  ...['its name', 'its address', 'the peers'].map(
    (choice): Scenario => ({
      name: `a member waits for an interface without a carrier, chosen by ${choice}`,
      seconds: 6,
      inFull: true,
      async play(lab) {
        const lan = lab.lan(2)
        addNetwork(lab, lan.hosts)
        const late = lan.hosts[1]
        late.sh('ip route replace default dev wlan0')
        await setCarrier(lab, lan, late, 'down')
        const peers = choice === 'the peers' ? ['--peers', lan.address(0)] : []
        const named = ['--interface', choice === 'its name' ? 'eth0' : lan.address(1)]
        const members = [lab.member(lan.hosts[0], 'x', peers), lab.member(late, 'y', peers.length > 0 ? peers : named)]
        await lab.until('y names its link', () => /link.*check the cable/.test(outputOf(members[1])))
        await setCarrier(lab, lan, late, 'up')
        await lab.inOneView(members)
      },
    }),
  ),
  {
    name: 'the members of one laptop stay together offline and on another network',
    seconds: 7,
    async play(lab) {
      const lan = lab.lan(2)
      const [laptop, other] = lan.hosts
      const members = lab.members([laptop, laptop, laptop])
      await lab.inOneView(members)
      laptop.sh('ip address flush dev eth0')
      await members[0].reaches(members[2])
      lan.setAddress(laptop, 44)
      await lab.inOneView([...members, lab.member(other, 'guest')])
    },
  },
  {
    name: 'large messages pass a driver that drops trains',
    needs: ['nft'],
    seconds: 4,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(3)
      const hook = `type filter hook ingress device ${lan.portOf(lan.hosts[2])} priority 0`
      lan.switch.filter('netdev', hook, 'meta length > 1514 drop')
      const members = lab.members(lan.hosts)
      await lab.inOneView(members)
      for (let i = 0; i < 200; i++) members[2].command({ op: 'send', data: `${i} ${'L'.repeat(5_000)}` })
      await Promise.all(members.map(member => member.deliversInAll(200)))
      lab.expectNoExclusion(members)
    },
  },
]

const outputOf = ({ stderr, trace }: Member): string => stderr + JSON.stringify(trace)

/** Connects the hosts to a second switch, as wlan0. */
function addNetwork(lab: Lab, hosts: readonly Host[]): void {
  const accessPoint = lab.host('wifi')
  accessPoint.sh('ip link add br0 up type bridge mcast_snooping 0')
  for (const [i, host] of hosts.entries()) {
    accessPoint.sh(`ip link add w${i} up master br0 type veth peer name wlan0 netns ${host.name}`)
    host.sh(`ip address add 192.168.7.${i + 1}/24 dev wlan0`, 'ip link set wlan0 up')
  }
}

async function setCarrier(lab: Lab, lan: Lan<Host>, host: Host, state: 'up' | 'down'): Promise<void> {
  lan.switch.sh(`ip link set ${lan.portOf(host)} ${state}`)
  await lab.until(`the link is ${state}`, () => host.sh('ip link show eth0').includes('state UP') === (state === 'up'))
}
