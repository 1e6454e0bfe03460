import { writeFileSync } from 'node:fs'
import { connect } from '../../../bench/harness/namespaces/lan.js'
import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import type { Member } from '../lab/member.js'
import type { Scenario } from './scenario.js'

function sealedMembers(lab: Lab, hosts: readonly Host[]): Member[] {
  const file = `${lab.folder}/secret`
  writeFileSync(file, 'the secret of a scenario\n')
  return lab.members(hosts, ['--secret-file', file])
}

/** Closed groups. A sender must prove itself again at each new address. */
export const secrets: Scenario[] = [
  {
    name: 'a member with a secret moves to the interface on which its group answers',
    seconds: 6,
    inFull: true,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const peer = lab.host('direct')
      host.sh('ip link add br1 type bridge', 'ip address add 10.78.0.1/24 dev br1', 'ip link set br1 up')
      connect(host, 'br1', 'veth1', peer)
      peer.sh('ip address add 10.78.0.2/24 dev eth0', 'ip link set eth0 up')
      const [x, y] = sealedMembers(lab, [host, peer])
      await lab.inOneView([x, y])
      await Promise.all([x.reaches(y), y.reaches(x)])
    },
  },
  {
    name: 'a member with a secret returns from a new address of its host',
    seconds: 8,
    inFull: true,
    async play(lab) {
      const lan = lab.lan(3)
      const [x, y, z] = sealedMembers(lab, lan.hosts)
      await lab.inOneView([x, y, z])
      await x.seesVoters()
      lan.setAddress(lan.hosts[2], 33)
      await Promise.all([x.reaches(z), z.reaches(x)])
    },
  },
]
