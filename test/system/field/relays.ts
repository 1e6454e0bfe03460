import { setTimeout as delay } from 'node:timers/promises'
import { connect } from '../../../bench/harness/namespaces/lan.js'
import { PrivateNetwork } from '../../../bench/harness/namespaces/private-network.js'
import type { Line } from '../../cli/pipe-process.js'
import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import { MAIN } from '../lab/member.js'
import type { Scenario } from './scenario.js'
import { PEERS, SECRET, ServedGroup, shield } from './served-group.js'

const NEEDS = ['nft', 'ethtool']

/** Clients that reach only the servers. */
export const relays: Scenario[] = [
  {
    name: 'clients behind a gateway work, also when it refuses probes and forgets its ports',
    needs: NEEDS,
    seconds: 12,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(5)
      const group = new ServedGroup(lab, lan)
      const gateway = lan.hosts[3]
      const office = behind(lab, gateway, 2, 'random')
      const home = behind(lab, lan.hosts[4], 1, 'random')
      gateway.sh('sysctl -qw net.ipv4.icmp_ratemask=0')
      gateway.filter('inet', 'type filter hook input priority 0;', 'meta l4proto udp counter reject')
      await group.startServers()
      await group.startClients([...office.hosts, ...home.hosts])
      await group.startWork()

      // The others probe a silent member, and would take a refusal for its death.
      group.clients[0].kill('SIGSTOP')
      await delay(1_500)
      group.clients[0].kill('SIGCONT')
      await group.works()
      if (/counter packets 0 /.test(gateway.sh('nft list table inet field'))) throw new Error('nothing was refused')

      for (const { network } of [office, home]) {
        network.forgetPorts()
        await group.works()
      }
    },
  },
  {
    name: "containers at 172.17.0.2 on the servers' hosts outlive the coordinator",
    needs: NEEDS,
    seconds: 12,
    async play(lab) {
      const lan = lab.lan(3)
      const group = new ServedGroup(lab, lan)
      const containers = lan.hosts.flatMap(host => behind(lab, host, 1, 'kept').hosts)
      await group.startServers()
      await group.startClients(containers.slice(0, 2))
      await group.startWork()
      await group.crash(group.coordinator)
      await group.works()
      await group.startClients(containers.slice(2))
      await group.startWork()
    },
  },
  {
    name: 'a stalled and a killed relay exclude no client in a security group',
    needs: NEEDS,
    seconds: 20,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(6)
      const group = new ServedGroup(lab, lan)
      const hosts = lan.hosts.slice(3)
      for (const host of hosts) shield(host)
      // Two clients that greet each other open both firewalls. A security group also has rules for what goes out.
      lan.block(hosts.flatMap(from => hosts.map(to => [from, to] as const)))
      await group.startServers({ failureTimeoutMs: 3_000 })
      await group.startClients(hosts)
      await group.startWork()

      const stalled = await group.busiestRelay()
      stalled.kill('SIGSTOP')
      await lab.inOneView(group.members.filter(member => member !== stalled))
      await group.works()
      stalled.kill('SIGCONT')
      await lab.inOneView(group.members)
      await stalled.eventually('votes', ({ view }) => view.members.filter(({ voter }: Line) => voter).length === 3)

      await group.crash(await group.busiestRelay())
      await group.works()
    },
  },
  {
    name: 'tutti pub, request and sub --from work behind a gateway',
    needs: NEEDS,
    seconds: 10,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(5)
      const group = new ServedGroup(lab, lan)
      const [laptop] = behind(lab, lan.hosts[3], 1, 'random').hosts
      shield(lan.hosts[4])
      await group.startServers()
      await group.startClients([lan.hosts[4]])
      const tutti = async (name: string, ...args: string[]) => {
        const words = [process.execPath, MAIN, name, 'lab', ...args, '--peers', PEERS]
        const command = lab.command(laptop, name, 'env', `TUTTI_SECRET=${SECRET}`, ...words)
        if ((await command.ends()) !== 0) throw new Error(`tutti ${name} failed: ${command.stderr}`)
        return JSON.stringify(command.events)
      }
      await tutti('pub', 'news.today', 'pears')
      await tutti('pub', 'price.pears', '3', '--retain')
      const reply = await tutti('request', 'echo.client-0', '{"fruit":"plums"}')
      if (reply !== '[{"fruit":"plums"}]') throw new Error(`the reply is ${reply}`)
      const history = await tutti('sub', 'news.*', '--from', 'start', '--count', '1', '--json')
      if (!history.includes('"pears"')) throw new Error(`the history is ${history}`)
    },
  },
  {
    name: 'a group that multicasts refuses a routed client with peers, and tells it why',
    seconds: 4,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(1)
      const remote = lab.host('remote')
      lan.switch.sh(
        'ip link add br1 up type bridge',
        'ip address add 10.88.0.254/24 dev br1',
        'sysctl -qw net.ipv4.ip_forward=1',
      )
      connect(lan.switch, 'br1', 'far', remote)
      remote.sh('ip link set eth0 up', 'ip address add 10.88.0.1/24 dev eth0', 'ip route add default via 10.88.0.254')
      const server = lab.member(lan.hosts[0], 'server')
      await server.sees(1)
      const client = lab.member(remote, 'client', ['--client', '--peers', '10.77.0.1'])
      const code = await client.ends()
      if (code === 0 || !client.stderr.includes('the group uses multicast')) throw new Error(client.state)
      if (server.of('view').length > 1) throw new Error('the group has admitted the client')
    },
  },
]

/** Puts new hosts into a private network behind the gateway. */
function behind(lab: Lab, gateway: Host, count: number, ports: 'kept' | 'random') {
  const network = new PrivateNetwork(gateway)
  const hosts = Array.from({ length: count }, () => lab.host('private'))
  for (const host of hosts) network.plug(host)
  network.masquerade(ports)
  return { network, hosts }
}
