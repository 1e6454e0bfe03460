// @module-tag slow

// Without a secret, a group stays on its host.
import { readdirSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import type { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import { addressOf } from '../../../src/runtime/options.js'
import { knockOf, refusalOf } from '../../../src/wire/other-hosts.js'
import { temporaryDirectory } from '../../compat/loopback.js'
import { buildRelease, hasRelease } from '../../compat/release.js'
import { casesInCi } from '../../tier.js'
import { Host } from '../lab/host.js'
import { start, TUTTI } from './process.js'
import { shows, showsAgain, talker, twoHosts } from './talkers.js'

const isPossible = whyNoNamespaces() === undefined
const SECRET = 'the secret of a test'
const [KNOCK, REFUSAL] = [knockOf, refusalOf].map(of => Buffer.from(of('shop')).toString('hex'))
const REJECTED = /rejected ERR_TUTTI_OPTION .*tutti key --secret.*`secret: false`.*To stay apart/
const NEEDS_OPEN =
  /rejected ERR_TUTTI_OPTION .*To join that group, pass `secret: false`.*tutti key --secret.*To stay apart/
const NEEDS_THEIRS = /rejected ERR_TUTTI_OPTION .*one host\. To join that group, pass its secret.*To stay apart/

/** Captures at the switch, which is also the router. Returns a function for the distinct datagrams of the first host. */
async function captureFirst(lan: Lan): Promise<() => string[]> {
  const { output } = await shows(start(lan.switch, ['python3', `${import.meta.dirname}/capture.py`, 'p1']), 'ready')
  return () => [...new Set(output().split('\n').slice(1, -1))].sort()
}

describe.runIf(isPossible)('nothing but knocks leaves the host (root)', () => {
  const IPV4 = { options: {}, cidrOf: (n: number) => `10.77.0.${n}/24`, router: '10.77.0.254' }
  const IPV6 = { options: { address: 'ff15::7475:1' }, cidrOf: (n: number) => `fd77::${n}/64`, router: 'fd77::fe' }

  test.each(
    casesInCi(
      [
        ['IPv4', IPV4, []],
        ['IPv4 without koffi', IPV4, ['--no-addons']],
        ['IPv6', IPV6, []],
        ['IPv6 without koffi', IPV6, ['--no-addons']],
      ],
      [0, 3],
    ),
  )('while the link flaps and the address changes, with %s', async (_, family, flags) => {
    const { lan, first } = twoHosts()
    const configure = (n: number) =>
      first.sh(`ip address replace ${family.cidrOf(n)} dev eth0`, `ip route replace default via ${family.router}`)
    lan.switch.sh('ip address add fd77::fe/64 dev br0 nodad')
    configure(1)
    const captured = await captureFirst(lan)
    const a = await shows(talker(first, { name: 'a', ...family.options }, ...flags), 'view of 1')
    const b = talker(first, { name: 'b', ...family.options }, ...flags)
    await Promise.all([shows(a, 'hears b'), shows(b, 'hears a')])

    const troubles = [
      () => lan.switch.sh('ip link set p1 down', 'sleep 1.2', 'ip link set p1 up'),
      () => first.sh('ip link set eth0 down', 'sleep 0.2', 'ip link set eth0 up') + configure(1),
      () => first.sh(`ip address delete ${family.cidrOf(1)} dev eth0`) + configure(11),
      ...(family === IPV6
        ? [() => first.sh(`ip link set eth0 mtu 1279`, 'sleep 0.5', 'ip link set eth0 mtu 1500') + configure(11)]
        : []),
    ]
    for (const trouble of troubles) {
      trouble()
      await delay(2_200)
      await Promise.all([showsAgain(a, 'hears b'), showsAgain(b, 'hears a')])
    }
    for (const { child } of [a, b]) child.kill('SIGTERM')
    await Promise.all([a.code, b.code])
    expect(captured().map(hex => (hex === KNOCK ? 'knock' : hex.slice(0, 64)))).toEqual(['knock'])
    expect(a.output() + b.output()).not.toMatch(/TUTTI_(OTHER_HOST|LINK)/)
  })

  test.each([
    ['IPv4', IPV4, []],
    ['IPv6', IPV6, []],
    ['IPv6 without koffi', IPV6, ['--no-addons']],
  ])('while the address changes under busy members, with %s', async (_, { options, cidrOf, router }, flags) => {
    const { lan, first } = twoHosts()
    const configure = (n: number) =>
      first.sh(`ip address replace ${cidrOf(n)} dev eth0`, `ip route replace default via ${router}`)
    lan.switch.sh('ip address add fd77::fe/64 dev br0 nodad')
    configure(1)
    first.sh(`ip neighbour replace ${router} lladdr 02:00:00:00:00:fe dev eth0`)
    const captured = await captureFirst(lan)
    const [a, b] = ['a', 'b'].map(name => talker(first, { name, sendMs: 1, ...options }, ...flags))
    for (const n of [1, 11, 21]) {
      await Promise.all([shows(a, 'view of 2'), shows(b, 'view of 2')])
      await Promise.all([showsAgain(a, 'hears b'), showsAgain(b, 'hears a')])
      first.sh(`ip address delete ${cidrOf(n)} dev eth0`, 'sleep 0.2')
      configure(n + 10)
      await delay(2_200)
    }
    // Linux checks a new IPv6 address for up to two seconds, and no socket can use it meanwhile.
    await expect.poll(captured).toContain(KNOCK)
    expect(captured().map(hex => (hex === KNOCK ? 'knock' : hex.slice(0, 64)))).toEqual(['knock'])
  })
})

describe.runIf(isPossible)('a joiner without a secret (root)', () => {
  test.each([
    ['stays on its host', {}, 'also used on 10.77.0.1.', REJECTED],
    ['is open', { secret: false }, 'also used on 10.77.0.1, unencrypted.', NEEDS_OPEN],
    ['has a secret', { secret: SECRET }, 'also used on 10.77.0.1, with a secret.', NEEDS_THEIRS],
  ])('is rejected if the group on another host %s, and can stay apart', async (_, options, problem, advice) => {
    const { first, second } = twoHosts()
    const running = await shows(talker(first, options), 'view of 1')
    const joiner = await shows(talker(second, { next: { interface: '127.0.0.1' } }), 'view of 1')
    expect(joiner.output()).toMatch(advice)
    expect(joiner.output()).toContain(problem)
    await showsAgain(running, 'hears')
    expect(running.output()).not.toContain('view of 2')
  })

  test.each([false, SECRET])('can join at once with `secret: %s` and the same log', async secret => {
    const { first, second } = twoHosts()
    const server = (name: string) => ({ name, servers: 2, log: { dir: temporaryDirectory() } })
    await shows(talker(first, { ...server('a'), secret }), 'TUTTI_WAITING')
    const joiner = await shows(talker(second, { ...server('b'), next: { secret } }), 'hears a')
    expect(joiner.output()).toMatch(secret ? NEEDS_THEIRS : NEEDS_OPEN)
  })

  test('is told that its option `secret` is undefined, which a command never is', async () => {
    const { first } = twoHosts()
    const program = `(await import('tutti')).join('shop', { peers: '10.77.0.2', secret: process.env.NOT_SET })`
    await shows(start(first, [process.execPath, '--input-type=module', '-e', program]), '`secret` is undefined')
    const command = await shows(start(first, [...TUTTI, 'pipe', 'shop', '--peers', '10.77.0.2']), 'To stay apart')
    expect(command.output()).not.toContain('undefined')
  })

  test('is rejected if `peers` has another host, to which it sends nothing', async () => {
    const { lan, first } = twoHosts()
    const captured = await captureFirst(lan)
    const joiner = await shows(
      talker(first, { peers: '10.77.0.1,10.77.0.2', next: { peers: '127.0.0.1' } }),
      'view of 1',
    )
    expect(joiner.output()).toMatch(REJECTED)
    expect(joiner.output()).toContain('the peer 10.77.0.2 is another host')
    expect(captured()).toEqual([])
  })

  test('waits for the link of its own address in `peers`', async () => {
    const { lan, first } = twoHosts()
    lan.switch.sh('ip link set p1 down')
    const joiner = await shows(talker(first, { peers: '10.77.0.1' }), 'join waits')
    lan.switch.sh('ip link set p1 up')
    await shows(joiner, 'view of 1')
  })

  test('is rejected in a Byzantine group too', async () => {
    const { first, second } = twoHosts()
    const keys = temporaryDirectory()
    writeKeyPairs(keys, ['a', 'b', 'c', 'd'])
    const pipe = (host: Namespace, name: string, ...flags: string[]) =>
      start(host, [
        ...TUTTI,
        'pipe',
        'shop',
        '--name',
        name,
        '--key',
        `${keys}/${name}.key`,
        '--members',
        keys,
        ...flags,
      ])
    await shows(pipe(first, 'a', '--no-secret'), 'waiting')
    await shows(pipe(second, 'b'), /also used on 10\.77\.0\.1/)
  })

  test('is not rejected by `tutti top` on another host, which is told why it sees nobody', async () => {
    const { first, second } = twoHosts()
    const a = await shows(talker(first, { name: 'a', expect: 2 }), 'TUTTI_WAITING')
    await shows(start(second, [...TUTTI, 'top', 'shop']), /members on 10\.77\.0\.1 have no secret/)
    talker(first, { name: 'b' })
    await shows(a, 'hears b')
  })

  test('stays apart on loopback without koffi, although its socket hears the other host', async () => {
    const { first, second } = twoHosts()
    await shows(start(first, [...TUTTI, 'pipe', 'neighbour', '--address', addressOf('shop')]), '"view"')
    await shows(talker(second, { name: 'b', secret: false }), 'hears b')
    const apart = await shows(talker(first, { name: 'c', interface: 'lo' }, '--no-addons'), 'hears c')
    // The other host's beacons arrive meanwhile.
    await delay(1_500)
    await showsAgain(apart, 'hears c')
    expect(apart.output()).not.toMatch(/rejected|TUTTI_OTHER_HOST|view of 2/)
  })
})

describe.runIf(isPossible)('a running member without a secret (root)', () => {
  test.each([
    ['multicast', {}, [KNOCK, REFUSAL]],
    ['peers', { peers: '10.77.0.1' }, [REFUSAL]],
  ])('with %s drops and counts the packets of another host, and both sides warn once', async (_, options, sent) => {
    const { lan, first, second } = twoHosts()
    const captured = await captureFirst(lan)
    const running = await shows(talker(first, options), 'view of 1')
    const other = await shows(talker(second, { ...options, secret: false, voter: false }), 'TUTTI_WAITING')
    await showsAgain(running, /dropped [1-9]/)
    expect(running.output().match(/TUTTI_OTHER_HOST.*also used on 10\.77\.0\.2/g)).toHaveLength(1)
    expect(other.output().match(/TUTTI_OTHER_HOST.*members on 10\.77\.0\.1 have no secret/g)).toHaveLength(1)
    expect(running.output() + other.output()).not.toContain('view of 2')
    expect(captured()).toEqual(sent.toSorted())
  })

  test('warns if a name in `peers` comes to stand for another host, and sends nothing there', async () => {
    const host = new Host('named', temporaryDirectory())
    const lan = new Lan(new Host('switch', temporaryDirectory()), [host])
    onTestFinished(() => lan.remove())
    const captured = await captureFirst(lan)
    host.setNames({ shops: ['10.77.0.1'] })
    const running = await shows(talker(host, { peers: 'shops' }), 'view of 1')
    host.setNames({ shops: ['10.77.0.1', '10.77.0.254'] })
    await shows(running, /TUTTI_OTHER_HOST.*the peer 10\.77\.0\.254 is another host/)
    await delay(1_500)
    await showsAgain(running, 'hears')
    expect(captured()).toEqual([])
  })
})

describe.runIf(isPossible)('commands without a flag (root)', () => {
  test('`chat` and `draw` span hosts', async () => {
    const { first, second } = twoHosts()
    const member = await shows(talker(first, { secret: false, partition: 'continue' }), 'view of 1')
    for (const command of ['chat', 'draw']) start(second, [...TUTTI, command, 'shop'])
    await shows(member, 'view of 3')
  })

  test('`top`, `reform` and `remove` see other hosts', async () => {
    const { first, second } = twoHosts()
    await Promise.all(['anna', 'bruno'].map(name => shows(talker(first, { name, secret: false }), 'view of 2')))
    await shows(start(second, [...TUTTI, 'top', 'shop']), /anna.*bruno|bruno.*anna/s)
    await shows(start(second, [...TUTTI, 'reform', 'shop', '--yes']), 'ERR_TUTTI_QUORUM')
    await shows(start(second, [...TUTTI, 'remove', 'shop', 'bruno']), 'bruno has left')
  })

  test('`receive` stores a file of another host only with --no-secret', async () => {
    const { first, second } = twoHosts()
    const [file, dir] = [`${temporaryDirectory()}/setup.sh`, temporaryDirectory()]
    writeFileSync(file, 'echo hello\n')
    const closed = await shows(start(first, [...TUTTI, 'receive', 'shop', dir]), 'waits for files')
    const rejected = start(second, [...TUTTI, 'send', 'shop', file])
    expect([await rejected.code, rejected.output()]).toEqual([2, expect.stringContaining('--no-secret')])
    const sender = await shows(start(second, [...TUTTI, 'send', 'shop', file, '--no-secret']), 'TUTTI_OTHER_HOST')
    expect(readdirSync(dir)).toEqual([])
    closed.child.kill('SIGTERM')
    await closed.code
    start(first, [...TUTTI, 'receive', 'shop', dir, '--no-secret'])
    expect([await sender.code, readdirSync(dir)]).toEqual([0, ['setup.sh']])
  })
})

describe.runIf(isPossible && hasRelease())('a rolling upgrade from the previous release (root)', () => {
  test.each(
    casesInCi(
      [
        ['on loopback', [0, 0, 0], { interface: '127.0.0.1' }],
        ['on one host with `peers`', [0, 0, 0], { peers: '10.77.0.1' }],
        ['on several hosts', [0, 1, 0], { secret: false }],
      ],
      [0],
    ),
  )('%s needs no change', async (_, places, network) => {
    const { lan } = twoHosts()
    const entry = pathToFileURL(`${buildRelease()}/dist/src/index.js`).href
    const dir = temporaryDirectory()
    const names = ['a', 'b', 'c']
    const server = (i: number, more: object) =>
      talker(lan.hosts[places[i]], { name: names[i], servers: 3, log: { dir: `${dir}/${i}` }, ...network, ...more })
    const members = names.map((_, i) => server(i, { entry }))
    await Promise.all(members.map(member => shows(member, 'view of 3')))
    for (const i of names.keys()) {
      members[i].child.kill('SIGTERM')
      expect(await members[i].code).toBe(0)
      members[i] = await shows(server(i, {}), 'view of 3')
      for (const member of members) await showsAgain(member, /(hears .*){3}/s)
    }
    for (const { output } of members) expect(output()).not.toContain('TUTTI_OTHER_HOST')
  })
})
