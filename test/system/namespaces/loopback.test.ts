// @module-tag slow

// Without a secret, a group uses loopback, whatever the host's other interfaces do.
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { connect } from '../../../bench/harness/namespaces/lan.js'
import { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { temporaryDirectory } from '../../compat/loopback.js'
import { buildRelease, hasRelease } from '../../compat/release.js'
import { casesInCi } from '../../tier.js'
import { start, TUTTI } from './process.js'
import { type Started, shows, showsAgain, talker, twoHosts } from './talkers.js'

const isPossible = whyNoNamespaces() === undefined
const SECRET = 'the secret of a test'
const ON_LOOPBACK = /rejected ERR_TUTTI_OPTION .*on loopback.*pass `interface: '127\.0\.0\.1'`/
const NEIGHBOUR = /another process of this host uses the group shop on 10\.77\.0\.1\..*`secret: false`.*0\.11, stop all/

function newHost(): Namespace {
  const host = new Namespace('host')
  onTestFinished(() => host.remove())
  return host
}

/** Gives the host a link to a network without other hosts. The lowest metric has the default route. */
const plug = (host: Namespace, name: string, network: string, metric = 100): string =>
  host.sh(
    `ip link add ${name} type veth peer ${name}-far`,
    `ip link set ${name}-far up`,
    `ip link set ${name} up`,
    `ip address add ${network}.10/24 dev ${name}`,
    `ip route add default via ${network}.1 dev ${name} metric ${metric}`,
  )

const keepOnlyIPv6 = (host: Namespace, number: number): string =>
  host.sh('ip -4 address flush dev eth0', `ip address add fd77::${number}/64 dev eth0 nodad`)

const HOSTS = {
  'on a LAN': () => twoHosts().first,
  'behind a firewall': () => {
    const { first } = twoHosts()
    const rules = 'type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept;'
    first.nft('add table inet host', `add chain inet host input { ${rules} }`)
    return first
  },
  'with only IPv6': () => {
    const { first } = twoHosts()
    keepOnlyIPv6(first, 1)
    return first
  },
  'without a LAN': newHost,
}
type HostKind = keyof typeof HOSTS
const HOST_KINDS = Object.keys(HOSTS) as HostKind[]

const top = (host: Namespace, ...flags: string[]): Started => start(host, [...TUTTI, 'top', 'shop', ...flags])

describe.runIf(isPossible)('members without a secret (root)', () => {
  test.each(HOST_KINDS)('meet on a host %s, with and without koffi, and `tutti top` sees them', async kind => {
    const host = HOSTS[kind]()
    const [a, b] = [talker(host, { name: 'anna' }), talker(host, { name: 'bruno' }, '--no-addons')]
    await Promise.all([shows(a, 'hears bruno'), shows(b, 'hears anna')])
    const observer = top(host, '--json')
    expect(await observer.code).toBe(0)
    expect(JSON.parse(observer.output()).views).toMatchObject([{ members: [{}, {}] }])
    await Promise.all([showsAgain(a, 'dropped 0'), showsAgain(b, 'dropped 0')])
    expect(a.output() + b.output()).not.toMatch(/TUTTI_(OTHER_HOST|LINK|IP_VERSION)/)
  })

  test('meet although the host has got a second network between their starts', async () => {
    const host = newHost()
    plug(host, 'wlan0', '192.168.1', 600)
    const a = await shows(talker(host, { name: 'a' }), 'view of 1')
    plug(host, 'eth0', '10.1.1')
    const b = talker(host, { name: 'b' })
    await Promise.all([shows(a, 'hears b'), shows(b, 'hears a')])
    expect(b.output()).not.toMatch(/view of 1|TUTTI_OTHER_HOST/)
  })

  test('meet although they name different interfaces, of which one has no link', async () => {
    const { lan, first } = twoHosts()
    plug(first, 'wlan0', '192.168.1', 600)
    lan.switch.sh('ip link set p1 down')
    const [a, b] = [talker(first, { name: 'a', interface: 'eth0' }), talker(first, { name: 'b', interface: 'wlan0' })]
    await Promise.all([shows(a, 'hears b'), shows(b, 'hears a')])
    await shows(top(first, '--interface', 'eth0'), /TUTTI_LINK.*only the members on loopback.*2 members/s)
  })

  test('stay apart from members with another IPv6 address, however that is spelled', async () => {
    const { first } = twoHosts()
    const other = await shows(talker(first, { name: 'c', address: 'ff15::2' }), 'view of 1')
    const [a, b] = [
      talker(first, { name: 'a', address: 'ff15::1' }),
      talker(first, { name: 'b', address: 'FF15:0::1' }),
    ]
    await Promise.all([shows(a, 'hears b'), shows(b, 'hears a')])
    expect(other.output()).not.toContain('view of 2')
  })

  test.each([
    [{ interface: 'eht0' }, /ERR_TUTTI_INTERFACE No network interface has the name or address "eht0"/],
    [{ address: 'fd77::1' }, /ERR_TUTTI_OPTION .*must be a multicast address/],
    [{ address: '10.77.0.1' }, /ERR_TUTTI_OPTION .*must be a multicast address/],
  ])('are refused the option %j', async (options, error) => {
    await shows(talker(twoHosts().first, options), error)
  })

  test('are told if loopback is down', async () => {
    const { first } = twoHosts()
    first.sh('ip link set lo down')
    await shows(talker(first), /ERR_TUTTI_INTERFACE .*uses loopback.*ip link set lo up/)
  })
})

describe.runIf(isPossible)('two hosts without a secret (root)', () => {
  const bothWarn = (a: Started, b: Started) =>
    Promise.all([a, b].map(each => shows(each, /TUTTI_OTHER_HOST.*is also used on/)))

  test('both warn when a link comes up', async () => {
    const { lan, first, second } = twoHosts()
    lan.switch.sh('ip link set p2 down')
    const [a, b] = await Promise.all([first, second].map(host => shows(talker(host), 'view of 1')))
    lan.switch.sh('ip link set p2 up')
    await bothWarn(a, b)
  })

  test('both warn when a partition ends, although no link has changed', async () => {
    const { lan, first, second } = twoHosts()
    lan.cut(second)
    const [a, b] = await Promise.all([first, second].map(host => shows(talker(host), 'view of 1')))
    await delay(500)
    lan.heal(second)
    await bothWarn(a, b)
  })

  test('notice each other with only IPv6', async () => {
    const { first, second } = twoHosts()
    for (const [i, host] of [first, second].entries()) keepOnlyIPv6(host, i + 1)
    await shows(talker(first), 'view of 1')
    await shows(talker(second), /rejected ERR_TUTTI_OPTION .*also used on fd77::1\./)
  })

  test('notice each other if one is a container of the other', async () => {
    const [{ first }, container] = [twoHosts(), newHost()]
    first.sh('ip link add docker0 up type bridge mcast_snooping 0', 'ip address add 172.17.0.1/16 dev docker0')
    connect(first, 'docker0', 'veth0', container)
    container.sh('ip link set eth0 up', 'ip address add 172.17.0.2/16 dev eth0', 'ip route add default via 172.17.0.1')
    const running = await shows(talker(first), 'view of 1')
    await shows(talker(container), /rejected ERR_TUTTI_OPTION .*is also used on/)
    await shows(running, /TUTTI_OTHER_HOST.*also used on 172\.17\.0\.2/)
  })
})

describe.runIf(isPossible)('on the host of a group without a secret (root)', () => {
  test.each([
    ...HOST_KINDS.map(kind => [kind, { secret: false }] as const),
    ['on a LAN', { secret: SECRET, plaintext: 'send' }] as const,
  ])('%s, a joiner with %j is rejected, and then joins on loopback', async (kind, options) => {
    const host = HOSTS[kind]()
    const running = await shows(talker(host, { name: 'a' }), 'view of 1')
    const joiner = await shows(talker(host, { name: 'b', ...options, next: { interface: '127.0.0.1' } }), 'hears a')
    expect(joiner.output()).toMatch(ON_LOOPBACK)
    await shows(running, 'hears b')
    expect(running.output() + joiner.output()).not.toContain('TUTTI_OTHER_HOST')
  })

  test.each([{}, { secret: false }])(
    "a joiner with %j that lists the host's LAN address is rejected",
    async options => {
      const { first } = twoHosts()
      await shows(talker(first), 'view of 1')
      expect((await shows(talker(first, { peers: '10.77.0.1', ...options }), 'rejected')).output()).toMatch(ON_LOOPBACK)
    },
  )

  test('an open joiner does not end a member that still waits in `join`', async () => {
    const { first } = twoHosts()
    const waiting = await shows(talker(first, { name: 'a', expect: 2 }), 'TUTTI_WAITING')
    await shows(talker(first, { name: 'b', secret: false, next: { interface: '127.0.0.1' } }), ON_LOOPBACK)
    await shows(waiting, 'hears b')
  })

  test('a member with a secret runs beside it, and both sides warn', async () => {
    const { first } = twoHosts()
    const running = await shows(talker(first), 'view of 1')
    await shows(talker(first, { secret: SECRET }), /TUTTI_OTHER_HOST.*on loopback.*view of 1/s)
    await shows(running, /TUTTI_OTHER_HOST.*another process of this host .* with a secret/)
  })

  test('`tutti top --no-secret` is told where the group is', async () => {
    const { first } = twoHosts()
    const running = await shows(talker(first), 'view of 1')
    await shows(top(first, '--no-secret'), /TUTTI_OTHER_HOST.*--interface 127\.0\.0\.1/)
    expect(running.output()).not.toContain('TUTTI_OTHER_HOST')
  })

  test('`tutti remove` reaches a member', async () => {
    const { first } = twoHosts()
    await Promise.all(['anna', 'bruno'].map(name => shows(talker(first, { name }), 'view of 2')))
    await shows(start(first, [...TUTTI, 'remove', 'shop', 'bruno']), 'bruno has left')
  })
})

describe.runIf(isPossible)('on the host of a group that uses the LAN (root)', () => {
  test.each([
    [false, NEIGHBOUR],
    [SECRET, /another process of this host .* with a secret\..*pass its secret/],
  ])(
    'with `secret: %s`, a joiner without one is rejected, and does not end a waiting member',
    async (secret, advice) => {
      const { first } = twoHosts()
      const waiting = await shows(talker(first, { name: 'a', secret, expect: 2 }), 'TUTTI_WAITING')
      const joiner = await shows(talker(first, { name: 'b', next: { secret } }), 'hears a')
      expect(joiner.output()).toMatch(/rejected ERR_TUTTI_OPTION/)
      expect(joiner.output()).toMatch(advice)
      await shows(waiting, 'hears b')
    },
  )

  test('`tutti top` sees that group, and one on loopback', async () => {
    const { first } = twoHosts()
    await shows(talker(first, { name: 'anna', interface: '127.0.0.1' }), 'view of 1')
    await shows(talker(first, { name: 'bruno', secret: false }), 'view of 1')
    await shows(top(first), /anna.*bruno|bruno.*anna/s)
  })
})

describe.runIf(isPossible && hasRelease())('beside the previous release without a secret (root)', () => {
  const entry = (): string => pathToFileURL(`${buildRelease()}/dist/src/index.js`).href

  test('a joiner is rejected, and the group restarts from its logs once all members have stopped', async () => {
    const { first } = twoHosts()
    const dir = temporaryDirectory()
    const server = (name: string, more = {}) =>
      talker(first, { name, servers: 2, log: { dir: `${dir}/${name}` }, ...more })
    const old = await Promise.all(['a', 'b'].map(name => shows(server(name, { entry: entry() }), 'view of 2')))
    const joiner = talker(first, { name: 'c', voter: false })
    expect([await joiner.code, joiner.output()]).toEqual([1, expect.stringMatching(NEIGHBOUR)])
    for (const { child } of old) child.kill('SIGKILL')
    await Promise.all(old.map(({ code }) => code))
    const [a, b] = ['a', 'b'].map(name => server(name))
    await Promise.all([shows(a, 'hears b'), shows(b, 'hears a')])
  })

  test('a running member warns', async () => {
    const { first } = twoHosts()
    const running = await shows(talker(first), 'view of 1')
    talker(first, { entry: entry() })
    await shows(running, NEIGHBOUR)
  })
})

describe.runIf(isPossible)('members with a secret on a host with two networks (root)', () => {
  /** Several groups, because each member hesitates at random. */
  const GROUPS = 4
  const program = (options: object): string[] => [
    process.execPath,
    '--input-type=module',
    '--eval',
    `import { join } from 'tutti'
    const options = ${JSON.stringify({ secret: SECRET, failureTimeoutMs: 8_000, ...options })}
    const joining = Array.from({ length: ${GROUPS} }, (_, i) => join('shop' + i, { ...options, port: 7_500 + 20 * i }))
    const groups = await Promise.all(joining)
    const placeOf = ({ view }) => view.members.map(({ endpoint }) => endpoint.address).join()
    setInterval(() => console.log('at', [...new Set(groups.map(placeOf))].join(' ')), 200)`,
  ]

  test.each(
    casesInCi(
      [
        ['the later one is at the lower address', '192.168.1', '10.1.1', {}, '10.1.1'],
        ['the later one is at the higher address', '10.1.1', '192.168.1', {}, '10.1.1'],
        [
          'the one at the higher address names its interface',
          '192.168.1',
          '10.1.1',
          { interface: 'wlan0' },
          '192.168.1',
        ],
      ],
      [0, 2],
    ),
  )('settle on one of them if %s', async (_, wireless, wired, options, network) => {
    const host = newHost()
    plug(host, 'wlan0', wireless, 600)
    const a = await shows(start(host, program(options)), 'at ')
    plug(host, 'eth0', wired)
    const settled = `at ${network}.10,${network}.10`
    const members = [a, start(host, program({}))]
    await Promise.all(members.map(each => shows(each, `${settled}\n`)))
    const from = members.map(({ output }) => output().length)
    await delay(6_000)
    const later = members.flatMap(({ output }, i) =>
      output()
        .slice(from[i])
        .match(/^at .*/gm),
    )
    expect([...new Set(later)]).toEqual([settled])
  })

  test.each([[[]], [['--no-addons']]])('follow the one that has met another host, with the flags %j', async flags => {
    const { first, second } = twoHosts()
    const a = await shows(talker(first, { name: 'a', secret: SECRET }, ...flags), 'view of 1')
    const far = await shows(talker(second, { name: 'far', secret: SECRET }), 'hears a')
    first.sh('ip route delete default')
    plug(first, 'eth1', '10.1.1')
    const b = talker(first, { name: 'b', secret: SECRET }, ...flags)
    await Promise.all([shows(b, 'hears far'), shows(far, 'hears b')])
    await delay(3_000)
    await showsAgain(far, 'hears b')
    expect(a.output().split('view of 3').slice(1).join()).not.toMatch(/view of [12]/)
  })
})
