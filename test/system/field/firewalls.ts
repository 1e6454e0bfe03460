import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import type { Scenario } from './scenario.js'

/** Drops everything but loopback, answers to own packets, IGMP, ping and UDP port 7475. */
function openOnePort(host: Host): void {
  host.filter(
    'inet',
    'type filter hook input priority 0; policy drop',
    'iif lo accept',
    'ct state established,related accept',
    'udp dport 7475 accept',
    'meta l4proto igmp accept',
    'icmp type echo-request accept',
  )
}

export const firewalls: Scenario[] = [
  {
    name: 'one open port is enough for a group',
    needs: ['nft'],
    seconds: 8,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(3)
      hosts.forEach(openOnePort)
      const members = lab.members(hosts)
      await lab.inOneView(members)
      members[2].command({ op: 'send', data: 'hello', order: 'total', safe: true })
      await members[0].delivers('hello')
      await lab.keepView(members, 5)
    },
  },
  {
    name: 'four members join a fifth one through one open port',
    needs: ['nft'],
    seconds: 4,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(5)
      hosts.forEach(openOnePort)
      const first = lab.member(hosts[0], 'first')
      await first.sees(1)
      await lab.inOneView([first, ...lab.members(hosts.slice(1))])
    },
  },
  {
    name: 'a member behind a firewall for multicast names it, and returns when it is open',
    needs: ['nft'],
    seconds: 20,
    inFull: true,
    play: lab => playWithoutMulticast(lab, 2),
  },
  {
    // This member founds a group of its own, and does not receive the beacons of the others. The lineage numbers are random, and decide
    // which of the two groups has to move: half of the runs play each case.
    name: 'the founder behind a firewall for multicast names it, and merges when it is open',
    needs: ['nft'],
    seconds: 20,
    inFull: false,
    play: lab => playWithoutMulticast(lab, 0),
  },
]

/**
 * One of three members receives no multicast.
 * @param filtered  number of its host; the member on host 0 founds the group
 */
async function playWithoutMulticast(lab: Lab, filtered: number): Promise<void> {
  const { hosts } = lab.lan(3)
  hosts[filtered].filter('inet', 'type filter hook input priority 0', 'ip daddr 239.0.0.0/8 drop')
  const founder = lab.member(hosts[0], 'founder')
  await founder.sees(1)
  const members = [founder, ...lab.members(hosts.slice(1))]
  await members[filtered].reports(/firewall|tutti probe/i)
  hosts[filtered].sh('nft flush ruleset')
  await lab.inOneView(members)
}
