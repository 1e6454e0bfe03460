// @module-tag slow

// Hosts on a LAN that has only IPv6.
import { setTimeout as delay } from 'node:timers/promises'
import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { address6Of, addressOf } from '../../../src/runtime/options.js'
import { casesInCi } from '../../tier.js'
import { member, start, TUTTI } from './process.js'

const isPossible = whyNoNamespaces() === undefined
const PEERS = ['[fd77::1]', '[fd77::2]']
const address = address6Of('shop')
const CHECKING = /join waits: .*still checking that the address fd77::2/
const DUPLICATE = /another host has the address fd77::2/

/** The first host has the address fd77::1. The second one has only its link-local address. */
async function twoHosts(): Promise<{ lan: Lan; first: Namespace; second: Namespace }> {
  const lan = Lan.of(2)
  onTestFinished(() => lan.remove())
  const [first, second] = lan.hosts
  for (const host of lan.hosts) host.sh('ip -4 address flush dev eth0')
  first.sh('ip address add fd77::1/64 dev eth0 nodad')
  for (const host of lan.hosts) await expect.poll(() => host.sh('ip -6 address show eth0 -tentative')).toMatch('fe80')
  return { lan, first, second }
}

/** Adds the address fd77::2, which Linux then checks for about this long. */
const addChecked = (host: Namespace, seconds = 100): string =>
  host.sh(`sysctl -qw net.ipv6.conf.eth0.dad_transmits=${seconds}`, 'ip address add fd77::2/64 dev eth0')

/** Lets Linux send the remaining questions of its check in quick succession. */
const hurryCheck = (host: Namespace): string => host.sh('sysctl -qw net.ipv6.neigh.eth0.retrans_time_ms=10')

const takeAddress = (lan: Lan): string => lan.switch.sh('ip address add fd77::2/64 dev br0 nodad')

async function addDuplicate(lan: Lan, host: Namespace): Promise<void> {
  takeAddress(lan)
  addChecked(host)
  await expect.poll(() => host.sh('ip -6 address show eth0')).toMatch('dadfailed')
}

describe.runIf(isPossible)('an address that Linux checks for duplicates (root)', () => {
  test.each(
    casesInCi(
      [
        ['multicast', {}],
        ['peers', { peers: PEERS }],
        ['the name of an interface', { interface: 'eth0' }],
        ['the address of an interface', { interface: 'fd77::2' }],
      ],
      [0],
    ),
  )('is awaited by a member with %s', async (_, options) => {
    const { first, second } = await twoHosts()
    start(first, member('peers' in options ? options : {}))
    addChecked(second)
    const { output } = start(second, member(options))
    await expect.poll(output).toMatch(CHECKING)
    hurryCheck(second)
    await expect.poll(output).toMatch('view of 2')
  })

  test('is awaited by a member that its peers do not list, in place of the link-local address', async () => {
    const { second } = await twoHosts()
    addChecked(second)
    const { output } = start(second, member({ peers: [PEERS[0]] }))
    await expect.poll(output).toMatch(CHECKING)
    hurryCheck(second)
    await expect.poll(output).toMatch('view of 1')
    expect(second.sh('ss -Huan')).toContain('[fd77::2]:7475')
  })

  test('is awaited while the link is down, unlike an address that the host lacks', async () => {
    const { lan, second } = await twoHosts()
    lan.switch.sh('ip link set p2 down')
    await expect.poll(() => second.sh('ip link show eth0')).toMatch('state DOWN')
    second.sh('ip link set eth0 down', 'ip link set eth0 up')
    addChecked(second, 1)
    const [own, foreign] = ['fd77::2', 'fd77::9'].map(at => start(second, member({ address, interface: at })))
    expect(await foreign.code).toBe(1)
    expect(foreign.output()).toContain('No network interface has the name or address "fd77::9"')
    await expect.poll(own.output).toMatch('join waits')
    lan.switch.sh('ip link set p2 up')
    await expect.poll(own.output).toMatch('view of 1')
  })

  test('is awaited by tutti probe and tutti top', async () => {
    const { first, second } = await twoHosts()
    await expect.poll(start(first, member()).output).toMatch('view of 1')
    addChecked(second, 6)
    const probe = start(second, [...TUTTI, 'probe', '--interface', 'eth0', '--port', '7600', '--seconds', '0.5'])
    const top = start(second, [...TUTTI, 'top', 'shop'])
    expect([await probe.code, await top.code], probe.output() + top.output()).toEqual([0, 0])
  })

  test('is named when its check fails late, and the member joins once that is corrected', async () => {
    const { lan, second } = await twoHosts()
    addChecked(second)
    const { output } = start(second, member({ peers: PEERS }))
    await expect.poll(output).toMatch(CHECKING)
    takeAddress(lan)
    await expect.poll(output).toMatch(DUPLICATE)
    lan.switch.sh('ip address del fd77::2/64 dev br0')
    second.sh('ip address del fd77::2/64 dev eth0')
    addChecked(second, 1)
    await expect.poll(output).toMatch('view of 1')
  })

  test('is named by the commands if it is a duplicate', async () => {
    const { lan, second } = await twoHosts()
    await addDuplicate(lan, second)
    for (const command of [
      ['probe', '--interface', 'eth0'],
      ['top', 'shop'],
      ['top', 'shop', '--peers', PEERS[0]],
    ]) {
      const { code, output } = start(second, [...TUTTI, ...command])
      expect(await code).toBe(1)
      expect(output()).toMatch(DUPLICATE)
    }
  })

  test('is passed over if it is a duplicate, and the interface has another one', async () => {
    const { lan, second } = await twoHosts()
    second.sh('ip address add fd77::3/64 dev eth0 nodad')
    await addDuplicate(lan, second)
    for (const options of [{}, { interface: 'eth0' }])
      await expect.poll(start(second, member(options)).output).toMatch('view of')
  })

  test('replaces the address of a running member, without an error', async () => {
    const { first, second } = await twoHosts()
    second.sh('ip address add fd77::3/64 dev eth0 nodad')
    const [, moving] = [first, second].map(host => start(host, member()))
    await expect.poll(moving.output).toMatch('view of 2')
    second.sh('ip address del fd77::3/64 dev eth0')
    addChecked(second, 7)
    await expect.poll(() => second.sh('ss -Huan'), { interval: 200 }).toContain('[fd77::2]:7475')
    expect(moving.output()).not.toMatch('ERR_TUTTI_INTERFACE')
  })

  test.each(casesInCi(['fd77::3', 'fd77::2'], [0]))(
    'is named once if it is a duplicate, and replaces %s of a member',
    async old => {
      const { lan, second } = await twoHosts()
      second.sh(`ip address add ${old}/64 dev eth0 nodad`)
      const { output } = start(second, member({ interface: 'eth0' }))
      await expect.poll(output).toMatch('view of 1')
      takeAddress(lan)
      second.sh(`printf 'address del ${old}/64 dev eth0\\naddress add fd77::2/64 dev eth0\\n' | ip -batch -`)
      await expect.poll(output).toMatch(DUPLICATE)
      await delay(2_500)
      expect(output().split(DUPLICATE)).toHaveLength(2)
    },
  )
})

describe.runIf(isPossible)('a member that has chosen IPv4 (root)', () => {
  const ADDRESS = 'ip address add fd77::2/64 dev eth0 nodad'
  const LINK_LOCAL = 'ip address add 169.254.7.7/16 dev eth0'
  const DOCKER = [
    'ip link add docker0 up type bridge',
    'ip link add veth0 up master docker0 type veth peer veth1',
    'ip link set veth1 up',
    'ip address add 172.17.0.1/16 dev docker0',
    'until ip link show docker0 | grep -q "state UP"; do sleep 0.1; done',
  ]
  const WARNING = new RegExp(`TUTTI_IP_VERSION.*eth0.*'${address}'`)

  test.each(
    casesInCi(
      [
        ['docker0', DOCKER, {}],
        ['a link-local IPv4 address', [LINK_LOCAL], {}],
        ['a link-local IPv4 address on its interface', [LINK_LOCAL], { interface: 'eth0' }],
      ],
      [0],
    ),
  )('because of %s names the address with which it meets the others', async (_, commands, options) => {
    const { first, second } = await twoHosts()
    second.sh(ADDRESS, ...commands)
    start(first, member())
    await expect.poll(start(second, member(options)).output).toMatch(WARNING)
    await expect.poll(start(second, member({ ...options, address })).output).toMatch('view of 2')
  })

  test('warns once its host gets an IPv6 address, and with that advice meets the others', {
    tags: 'soak',
  }, async () => {
    const { first, second } = await twoHosts()
    const other = start(first, member())
    second.sh('ip link set eth0 down')
    const [plain, advised] = [{}, { address }].map(options => start(second, member(options)))
    await expect.poll(plain.output).toMatch('view of 1')
    await expect.poll(advised.output).toMatch('join waits')
    second.sh('ip link set eth0 up')
    await expect.poll(() => second.sh('ss -Huan'), { interval: 200 }).toContain('[fe80:')
    second.sh(ADDRESS)
    await expect.poll(advised.output).toMatch('view of 2')
    await expect.poll(plain.output).toMatch(WARNING)
    expect(other.output()).toMatch(/view of 2\n$/)
  })

  test('follows the advice, and leaves the link of a container once its host has an address', async () => {
    const { second } = await twoHosts()
    second.sh('ip link set eth0 down', ...DOCKER)
    await expect.poll(start(second, member({ address })).output).toMatch('view of 1')
    second.sh('ip link set eth0 up', ADDRESS)
    await expect.poll(() => second.sh('ss -Huan'), { interval: 200 }).toContain('[fd77::2]:7475')
  })

  test('is pointed out by tutti probe and tutti top', async () => {
    const { second } = await twoHosts()
    second.sh(ADDRESS, ...DOCKER)
    const probe = start(second, [...TUTTI, 'probe', '--seconds', '0.3'])
    await expect.poll(probe.output).toMatch(/fix: .*eth0.*ff15::5454/)
    await expect.poll(start(second, [...TUTTI, 'top', 'shop']).output).toMatch(WARNING)
  })

  test.each(
    casesInCi(
      [
        ['both IP versions', [ADDRESS, 'ip address add 10.77.0.2/24 dev eth0'], {}],
        ['only IPv4', ['ip address add 10.77.0.2/24 dev eth0'], {}],
        ['no network', [], {}],
        ['the option address', [ADDRESS], { address: addressOf('shop') }],
        ['the bridge as its interface', [ADDRESS], { interface: 'docker0' }],
        ['peers', [ADDRESS], { peers: ['172.17.0.1'] }],
      ],
      [0, 1],
    ),
  )('does not warn with %s', async (_, commands, options) => {
    const { second } = await twoHosts()
    second.sh(...commands, ...DOCKER)
    const { output } = start(second, member(options))
    await expect.poll(output).toMatch('view of 1')
    expect(output()).not.toMatch('TUTTI_IP_VERSION')
  })
})

describe.runIf(isPossible)('an interface with several addresses (root)', () => {
  const OPTIONS = { peers: PEERS, interface: 'eth0' }

  test('lets a member with peers bind the listed one', async () => {
    const { first, second } = await twoHosts()
    second.sh('ip address add fd77::2/64 dev eth0 nodad')
    for (const [i, host] of [first, second].entries()) host.sh(`ip address add 2001:db8::${i + 1}/64 dev eth0 nodad`)
    start(first, member(OPTIONS))
    await expect.poll(start(second, member(OPTIONS)).output).toMatch('view of 2')
    expect(second.sh('ss -Huan')).toContain('[fd77::2]:7475')
  })

  test('lets it wait for the listed one in place of the link-local one', async () => {
    const { first, second } = await twoHosts()
    start(first, member(OPTIONS))
    const { output } = start(second, member(OPTIONS))
    await expect.poll(output).toMatch('join waits')
    second.sh('ip address add fd77::2/64 dev eth0 nodad')
    await expect.poll(output).toMatch('view of 2')
  })

  test('lets it move to the listed one if that comes later', async () => {
    const { first, second } = await twoHosts()
    second.sh('ip address add 2001:db8::2/64 dev eth0 nodad')
    start(first, member(OPTIONS))
    const { output } = start(second, member(OPTIONS))
    await expect.poll(output).toMatch('view of 1')
    second.sh('ip address add fd77::2/64 dev eth0 nodad')
    await expect.poll(output).toMatch('view of 2')
  })

  test.each(
    casesInCi(
      [
        ['multicast', { address }],
        ['the name of an interface', { address, interface: 'eth0' }],
        ['peers that do not list it', { peers: [PEERS[0]] }],
      ],
      [0],
    ),
  )('lets a member with %s avoid a deprecated one', async (_, options) => {
    const { second } = await twoHosts()
    second.sh('ip address add fd77::2/64 dev eth0 nodad', 'ip address add fd77::3/64 dev eth0 nodad preferred_lft 0')
    await expect.poll(start(second, member(options)).output).toMatch('view of 1')
    expect(second.sh('ss -Huan')).toContain('[fd77::2]:7475')
  })

  test('keeps a deprecated one that peers lists', async () => {
    const { second } = await twoHosts()
    second.sh('ip address add fd77::2/64 dev eth0 nodad preferred_lft 0', 'ip address add fd77::3/64 dev eth0 nodad')
    await expect.poll(start(second, member(OPTIONS)).output).toMatch('view of 1')
    expect(second.sh('ss -Huan')).toContain('[fd77::2]:7475')
  })
})

test.runIf(isPossible).each(casesInCi([undefined, 0, 7], [0, 2]))(
  '`ttl: %s` sets the hop limit of multicasts (root)',
  async ttl => {
    const { first } = await twoHosts()
    first.nft(
      'add table ip6 hops',
      'add chain ip6 hops out { type filter hook output priority 0 ; }',
      `add rule ip6 hops out ip6 daddr ${address} ip6 hoplimit ${ttl ?? 1} counter`,
    )
    await expect.poll(start(first, member({ address, ttl })).output).toMatch('view of 1')
    expect(first.sh('nft list table ip6 hops')).toMatch(/counter packets [1-9]/)
  },
)
