import { connect } from '../../../bench/harness/namespaces/lan.js'
import type { Scenario } from './scenario.js'

/** Interfaces, routes and addresses. */
export const addresses: Scenario[] = [
  {
    // A robot, an air-gapped rack, or a Docker network with the option `internal`.
    name: 'hosts without a default route form one group',
    seconds: 4,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(2, { hasGateway: false })
      await lab.inOneView(lab.members(hosts))
    },
  },
  {
    name: 'a member that starts before its network joins the group later',
    seconds: 8,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(1)
      const late = lab.host('late')
      const [x, y] = lab.members([...lan.hosts, late])
      await Promise.all([x.sees(1), y.sees(1)])
      lan.plug(late, 9)
      await lab.inOneView([x, y])
    },
  },
  {
    name: 'the members of a host that gets a network do not take each other for dead',
    seconds: 8,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(1)
      const late = lab.host('late')
      const members = lab.members([late, late, late])
      await lab.inOneView(members)
      lan.plug(late, 9)
      await lab.inOneView([...members, lab.member(lan.hosts[0], 'other')])
      lab.expectNoExclusion(members)
    },
  },
  {
    name: 'hosts with only IPv6 addresses form one group',
    seconds: 8,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(2)
      for (const [i, host] of hosts.entries()) {
        host.sh(
          'ip -4 address flush dev eth0',
          `ip -6 address add fd77::${i + 1}/64 dev eth0 nodad`,
          'ip -6 route add default via fd77::fe',
        )
      }
      await lab.inOneView(lab.members(hosts))
    },
  },
  {
    name: 'a VPN with the default route does not hide the LAN',
    needs: ['/dev/net/tun'],
    seconds: 5,
    async play(lab) {
      const { hosts } = lab.lan(2)
      // A tunnel from point to point, which carries no multicast.
      hosts[1].sh(
        'ip tuntap add tun0 mode tun',
        'ip link set tun0 mtu 1420 up',
        'ip address add 10.8.0.2/24 dev tun0',
        'ip route replace default dev tun0',
      )
      await lab.inOneView(lab.members(hosts))
    },
  },
  {
    name: 'a Docker host and a container on its bridge form one group',
    seconds: 5,
    inFull: true,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const container = lab.host('container')
      host.sh(
        'ip link add docker0 type bridge',
        'ip address add 172.17.0.1/16 dev docker0',
        'ip link set docker0 up',
        'sysctl -qw net.ipv4.ip_forward=1',
      )
      connect(host, 'docker0', 'veth1', container)
      container.sh(
        'ip address add 172.17.0.2/16 dev eth0',
        'ip link set eth0 up',
        'ip route add default via 172.17.0.1',
      )
      await lab.inOneView(lab.members([host, container]))
    },
  },
  {
    name: 'loopback is enough for the processes of one host',
    seconds: 2,
    inFull: true,
    async play(lab) {
      const host = lab.host('alone')
      await lab.inOneView(lab.members([host, host]))
    },
  },
  {
    name: 'a host without any interface gets an error',
    seconds: 1,
    inFull: false,
    async play(lab) {
      const host = lab.host('none')
      host.sh('ip link set lo down')
      const x = lab.member(host, 'x')
      const code = await x.ends()
      if (code !== 1 || x.stderr === '')
        throw new Error(`exit code ${code}, standard error ${JSON.stringify(x.stderr)}`)
    },
  },
]
