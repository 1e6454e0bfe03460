import { writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect } from 'vitest'
import type { Lan } from '../../../bench/harness/namespaces/lan.js'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import type { Host } from '../lab/host.js'
import type { Lab } from '../lab/lab.js'
import { type Member, PATIENCE_SECONDS, WITHOUT_KOFFI } from '../lab/member.js'
import type { Scenario } from './scenario.js'

const LARGE = 'x'.repeat(1_000)
const NAMES = ['x', 'y', 'z', 'u']
let messages = 0

/** A network whose hosts send single packets. A train would cross a link whole, whatever its MTU. */
function lanOf(lab: Lab, size: number, mtu: number): Lan<Host> {
  const lan = lab.lan(size)
  for (const [i, host] of lan.hosts.entries()) {
    host.sh('ethtool -K eth0 tx-udp-segmentation off', `ip address add fd77::${i + 1}/64 dev eth0 nodad`)
    lan.switch.sh(`ip link set ${lan.portOf(host)} mtu 9000`)
  }
  setMtu(lan.hosts, mtu)
  return lan
}

/** The interface also drops longer packets that arrive. */
function setMtu(hosts: readonly Host[], mtu: number): void {
  for (const host of hosts) host.sh(`ip link set eth0 mtu ${mtu}`)
}

/** Each member sends a message of many packets, and all deliver all of them. */
async function exchange(members: readonly Member[]): Promise<void> {
  const texts = members.map(() => `${++messages} ${LARGE.repeat(30)}`)
  for (const [i, member] of members.entries()) member.command({ op: 'send', data: texts[i], safe: true })
  await Promise.all(members.flatMap(member => texts.map(text => member.delivers(text))))
}

/** Resolves when the system cuts the trains of all members, so their packets fit the MTU. */
async function sendTrains(members: readonly Member[]): Promise<void> {
  for (const endMs = performance.now() + PATIENCE_SECONDS * 1000; performance.now() < endMs; await delay(300)) {
    await exchange(members)
    const stats = await Promise.all(members.map(member => member.stats()))
    if (stats.every(({ path }) => path === 'trains')) return
  }
  throw new Error(`not all members send trains within ${PATIENCE_SECONDS} s`)
}

/** A kind of group. */
interface Kind {
  readonly name: string
  readonly size?: number
  readonly hasKoffi?: false
  /** Prepares the hosts, and returns the arguments of a member. */
  readonly args?: (lab: Lab, hosts: readonly Host[]) => (name: string) => string[]
}

const PLAIN: Kind = { name: 'multicast' }
const IPV6: Kind = { name: 'IPv6 multicast', args: () => () => ['--address', 'ff15::77'] }
const PEERS: Kind = { name: 'peers', args: () => () => ['--peers', '10.77.0.1,10.77.0.2'] }
const IPV6_PEERS: Kind = { name: 'IPv6 peers', args: () => () => ['--peers', '[fd77::1]:7475,[fd77::2]:7475'] }
const SEALED: Kind = {
  name: 'a secret',
  args({ folder }) {
    writeFileSync(`${folder}/secret`, 'the secret of a scenario\n')
    return () => ['--secret-file', `${folder}/secret`]
  },
}
const BYZANTINE: Kind = {
  name: 'Byzantine members',
  size: 4,
  args({ folder }) {
    writeKeyPairs(`${folder}/keys`, NAMES)
    return name => ['--key', `${folder}/keys/${name}.key`, '--members', `${folder}/keys`]
  },
}
const LABELLED: Kind = {
  name: 'labelled addresses',
  args(_, hosts) {
    for (const [i, host] of hosts.entries()) {
      const address = `ip address add 10.77.0.${i + 1}/24 dev eth0 label eth0:1`
      host.sh('ip -4 address flush dev eth0', address, 'ip route add default via 10.77.0.254')
    }
    return () => ['--peers', '10.77.0.1']
  },
}
const NO_KOFFI: Kind = { name: 'no koffi', hasKoffi: false }
const KINDS = [PLAIN, IPV6, PEERS, IPV6_PEERS, SEALED, BYZANTINE, LABELLED, NO_KOFFI]

async function groupOf(lab: Lab, hosts: readonly Host[], kind: Kind): Promise<Member[]> {
  const argsOf = kind.args?.(lab, hosts) ?? (() => [])
  const through = kind.hasKoffi === false ? WITHOUT_KOFFI : []
  const members = hosts.map((host, i) => lab.member(host, NAMES[i], argsOf(NAMES[i]), { through }))
  await lab.inOneView(members)
  return members
}

const scenario = (name: string, inFull: boolean, play: Scenario['play']): Scenario => ({
  name,
  needs: ['ethtool'],
  seconds: 8,
  inFull,
  play,
})

const changes = KINDS.map(kind =>
  scenario(`the MTU of all hosts falls and rises again, with ${kind.name}`, kind === IPV6, async lab => {
    const { hosts } = lanOf(lab, kind.size ?? 2, 1500)
    const members = await groupOf(lab, hosts, kind)
    for (const mtu of [1280, 1500]) {
      setMtu(hosts, mtu)
      await (kind.hasKoffi === false ? exchange(members) : sendTrains(members))
    }
    lab.expectNoExclusion(members)
    expect(members.flatMap(member => member.of('error'))).toEqual([])
  }),
)

const differences = KINDS.map(kind =>
  scenario(`one host has an MTU of 1280, with ${kind.name}`, kind === LABELLED, async lab => {
    const { hosts } = lanOf(lab, kind.size ?? 2, 1500)
    setMtu([hosts[1]], 1280)
    const members = await groupOf(lab, hosts, kind)
    await (kind.hasKoffi === false ? exchange(members) : sendTrains(members))
  }),
)

/** The smallest packet has 512 bytes, and 560 with a seal. */
const tiny = [PLAIN, SEALED, BYZANTINE, NO_KOFFI].flatMap(kind =>
  [576, 296].map(mtu =>
    scenario(`all hosts have an MTU of ${mtu}, with ${kind.name}`, false, async lab => {
      await exchange(await groupOf(lab, lanOf(lab, kind.size ?? 2, mtu).hosts, kind))
    }),
  ),
)

/** As in a container whose network plug-in has a tunnel behind the interface. */
const routes = [PLAIN, IPV6, PEERS, IPV6_PEERS].map(kind =>
  scenario(`the route has a smaller MTU than the interface, with ${kind.name}`, kind === IPV6_PEERS, async lab => {
    const lan = lanOf(lab, 2, 1500)
    for (const host of lan.hosts) {
      lan.switch.sh(`ip link set ${lan.portOf(host)} mtu 1300`)
      host.sh('ip route replace 10.77.0.0/24 dev eth0 mtu 1300', 'ip route add fd77::/64 dev eth0 mtu 1300 metric 1')
    }
    await sendTrains(await groupOf(lab, lan.hosts, kind))
  }),
)

/** VXLAN, WireGuard and Tailscale. */
const smallMtus = [1450, 1420, 1280].map(
  (mtu): Scenario => ({
    name: `a host with an MTU of ${mtu} joins a group of hosts with 1500`,
    seconds: 3,
    inFull: mtu === 1280,
    async play(lab) {
      const { hosts } = lab.lan(2)
      hosts[1].sh(`ip link set eth0 mtu ${mtu}`)
      const x = lab.member(hosts[0], 'x')
      await x.sees(1)
      await lab.inOneView([x, lab.member(hosts[1], 'y')])
    },
  }),
)

/** MTUs that are small, differ or change. */
export const mtus: Scenario[] = [
  ...changes,
  ...differences,
  ...tiny,
  ...routes,
  ...smallMtus,
  {
    name: 'a forged ICMP report of a small MTU does not end trains',
    needs: ['python3'],
    seconds: 3,
    async play(lab) {
      const { hosts } = lab.lan(2)
      const [x, y] = [lab.member(hosts[0], 'x'), lab.member(hosts[1], 'y')]
      await lab.inOneView([x, y])
      const { path } = await x.stats()
      const addresses = hosts.map(host => /inet ([\d.]+)/.exec(host.sh('ip -4 address show eth0'))![1])
      hosts[1].sh(`python3 ${fileURLToPath(new URL('programs/icmp.py', import.meta.url))} ${addresses.join(' ')}`)
      x.command({ op: 'tell', to: 'y', data: LARGE.repeat(20) })
      await y.first('told')
      expect((await x.stats()).path).toBe(path)
    },
  },
  {
    name: 'packetBytes above the MTU does not keep a member out',
    seconds: 3,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(2)
      hosts[1].sh('ip link set eth0 mtu 1420')
      const x = lab.member(hosts[0], 'x')
      await x.sees(1)
      const y = lab.program(hosts[1], 'y', 'member.mjs', { join: { packetBytes: 1400 } })
      await lab.inOneView([x, y])
    },
  },
  {
    name: 'a host with an MTU of 1500 joins a group of a host with 1420',
    seconds: 3,
    inFull: false,
    async play(lab) {
      const { hosts } = lab.lan(2)
      hosts[0].sh('ip link set eth0 mtu 1420')
      const x = lab.member(hosts[0], 'x')
      await x.sees(1)
      await lab.inOneView([x, lab.member(hosts[1], 'y')])
    },
  },
  scenario('jumbo packets go on when the MTU falls to 1500', false, async lab => {
    const { hosts } = lanOf(lab, 2, 9000)
    const join = { packetBytes: 8972 }
    const members = hosts.map((host, i) => lab.program(host, NAMES[i], 'member.mjs', { join, flood: true }))
    await lab.inOneView(members)
    setMtu(hosts, 1500)
    const more = (member: Member) => member.deliversInAll(member.of('message').length + 5_000)
    await Promise.all(members.map(more))
    lab.expectNoExclusion(members)
  }),
  ...[2, 3].flatMap(size =>
    [0, 1].map(rank =>
      scenario(`the MTU of member ${rank + 1} of ${size} falls, and it receives no full packets`, false, async lab => {
        const { hosts } = lanOf(lab, size, 1500)
        const members = await groupOf(lab, hosts, PLAIN)
        await members[0].seesVoters()
        const [small, other] = [rank, 1 - rank].map(each => NAMES.indexOf(members[0].names[each]))
        setMtu([hosts[small]], 1280)
        const timer = setInterval(() => members[other].command({ op: 'send', data: LARGE.repeat(5) }), 200)
        lab.atEnd(() => clearInterval(timer))
        await members[small].deliversInAll(1)
        await lab.inOneView(members)
        await sendTrains(members)
      }),
    ),
  ),
  scenario('a member joins one whose MTU has fallen while it was alone', false, async lab => {
    const { hosts } = lanOf(lab, 2, 1500)
    const x = lab.member(hosts[0], 'x')
    await x.sees(1)
    setMtu([hosts[0]], 1280)
    const members = [x, lab.member(hosts[1], 'y')]
    await lab.inOneView(members)
    await sendTrains(members)
  }),
  scenario('the MTU of one Byzantine member falls', false, async lab => {
    const { hosts } = lanOf(lab, 4, 1500)
    const members = await groupOf(lab, hosts, BYZANTINE)
    setMtu([hosts[1]], 1280)
    await sendTrains(members)
  }),
  scenario('one host has an MTU of 600', false, async lab => {
    const { hosts } = lanOf(lab, 2, 1500)
    setMtu([hosts[1]], 600)
    await sendTrains(await groupOf(lab, hosts, PLAIN))
  }),
]
