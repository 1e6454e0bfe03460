import type { InterfaceReport } from 'tutti'
import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import { MAIN } from '../lab/member.js'
import type { Scenario } from './scenario.js'

/** `tutti probe` must come to the same result as `join`. */
export const probes: Scenario[] = [
  {
    name: 'tutti probe uses IPv6 on hosts that have nothing else',
    seconds: 5,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(2)
      for (const [i, host] of hosts.entries()) {
        host.sh('ip -4 address flush dev eth0', `ip -6 address add fd77::${i + 1}/64 dev eth0 nodad`)
      }
      await diagnose(lab, hosts, ({ answered }) => answered.length > 0)
    },
  },
  {
    name: 'tutti probe finds no fault between hosts with different MTUs',
    needs: ['ethtool'],
    seconds: 5,
    inFull: false,
    async play(lab) {
      const hosts = withoutOffload(lab)
      hosts[1].sh('ip link set eth0 mtu 1280')
      await diagnose(lab, hosts, ({ answered, advice }) => answered.length > 0 && !/firewall/.test(advice.join()))
    },
  },
  {
    name: 'tutti probe names a path that loses full-size packets',
    needs: ['nft', 'ethtool'],
    seconds: 5,
    inFull: true,
    async play(lab) {
      const hosts = withoutOffload(lab)
      for (const host of hosts) {
        host.filter('netdev', 'type filter hook ingress device eth0 priority 0', 'meta length > 1414 drop')
      }
      await diagnose(lab, hosts, ({ advice }) => /ping -M do/.test(advice.join()))
    },
  },
]

/** Two hosts whose link carries single packets and not trains. */
function withoutOffload(lab: Lab): readonly Host[] {
  const { hosts } = lab.lan(2)
  for (const host of hosts) host.sh('ethtool -K eth0 tx-udp-segmentation off gro off')
  return hosts
}

/** Runs the probe on all hosts at once, and checks each report about the interface that `join` would use. */
async function diagnose(
  lab: Lab,
  hosts: readonly Host[],
  isRight: (report: InterfaceReport) => boolean,
): Promise<void> {
  const command = [process.execPath, MAIN, 'probe', '--json', '--seconds', '2']
  for (const probe of hosts.map((host, i) => lab.command(host, `probe ${i}`, ...command))) {
    await probe.ends()
    const report = probe.events[0].interfaces.find(({ isChosen }: InterfaceReport) => isChosen)
    if (report === undefined || !isRight(report)) throw new Error(`${probe.name}: ${JSON.stringify(report)}`)
  }
}
