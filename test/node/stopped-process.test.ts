import { spawn } from 'node:child_process'
import { on } from 'node:events'
import { realpathSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../bench/harness/namespaces/availability.js'
import { Lan } from '../../bench/harness/namespaces/lan.js'
import { buildRelease, hasRelease } from '../compat/release.js'
import { freeRange } from '../ports.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** Hides the list of local sockets, as `ProcSubset=pid` of systemd does too. */
const CONFINED = [
  'env',
  `NODE_OPTIONS=--permission --allow-net --allow-fs-read=${root} --allow-fs-read=${realpathSync(`${root}/node_modules`)}`,
]

/** Starts a process that writes its name into a map. `next` gives its reports of waits, and then the keys. */
function start(name: string, options: object, launcher: readonly string[] = [], cwd = root) {
  const program = `
    import { join } from 'tutti'
    import { ReplicatedMap } from 'tutti/map'
    const group = await join('stopped', ${JSON.stringify({ name, ...options })})
    const map = await ReplicatedMap.open(group.on('waiting', ({ remedy }) => process.send(remedy)), 'names')
    await map.set('${name}', 1)
    process.send([...map.keys()].join())`
  const [command, ...args] = [...launcher, process.execPath, '--input-type=module', '-e', program]
  const child = spawn(command, args, { cwd, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
  const messages = on(child, 'message')
  onTestFinished(() => void child.kill('SIGKILL'))
  return { child, next: async (): Promise<string> => (await messages.next()).value[0] }
}

type Started = ReturnType<typeof start>

async function stopped(a: Started): Promise<Started> {
  expect(await a.next()).toBe('a')
  a.child.kill('SIGSTOP')
  return a
}

/** Returns the keys that b has once a has got the signal. */
async function afterWaiting(b: Started, a: Started, signal: NodeJS.Signals): Promise<string> {
  expect(await b.next()).toMatch(/the process .*(UDP port|local socket) .* has data of this group/)
  a.child.kill(signal)
  let report = await b.next()
  while (report.includes(' ')) report = await b.next()
  return report
}

describe.skipIf(process.platform === 'win32')('a new process beside a stopped one', { tags: 'slow' }, () => {
  test.each([
    ['SIGCONT', 'a,b'],
    ['SIGKILL', 'b'],
  ] as const)('names it, and writes only after %s', async (signal, keys) => {
    const options = { interface: '127.0.0.1', port: freeRange() }
    const a = await stopped(start('a', options))
    expect(await afterWaiting(start('b', options), a, signal)).toBe(keys)
  })

  test('waits if `peers` gives each of them its own port', async () => {
    const ports = [freeRange(), freeRange()]
    const peers = ports.map(port => `127.0.0.1:${port}`)
    const a = await stopped(start('a', { peers, port: ports[0] }))
    expect(await afterWaiting(start('b', { peers, port: ports[1] }), a, 'SIGCONT')).toBe('a,b')
  })

  test('waits under the permission model', async () => {
    const options = { interface: '127.0.0.1', port: freeRange() }
    const a = await stopped(start('a', options, CONFINED))
    expect(await afterWaiting(start('b', options, CONFINED), a, 'SIGCONT')).toBe('a,b')
  })

  test.runIf(hasRelease()).each(['a', 'b'])('waits if %s has the previous release', { timeout: 60_000 }, async old => {
    const options = { interface: '127.0.0.1', port: freeRange() }
    const run = (name: string) => start(name, options, [], name === old ? buildRelease() : root)
    const a = await stopped(run('a'))
    expect(await afterWaiting(run('b'), a, 'SIGCONT')).toBe('a,b')
  })

  test.each(['lists', 'is listed by'])('waits for one that it %s, although neither lists itself', async relation => {
    const [first, second, unused] = [freeRange(), freeRange(), freeRange()]
    const both = [
      { port: first, peers: `127.0.0.1:${unused}` },
      { port: second, peers: `127.0.0.1:${first}` },
    ]
    if (relation !== 'lists') both.reverse()
    const a = await stopped(start('a', both[0]))
    expect(await afterWaiting(start('b', both[1]), a, 'SIGKILL')).toBe('b')
  })

  test('does not wait for a deployment with the same `port`, but other `peers`', async () => {
    const port = freeRange()
    await stopped(start('a', { port, peers: `127.0.0.1:${freeRange()}` }))
    expect(await start('b', { port, peers: `127.0.0.1:${freeRange()}` }).next()).toBe('b')
  })

  test.each([{ peers: '127.0.0.1' }, { interface: '127.0.0.1' }])(
    'does not wait for a deployment on another port, with %j',
    async options => {
      await stopped(start('a', { ...options, port: freeRange() }))
      expect(await start('b', { ...options, port: freeRange() }).next()).toBe('b')
    },
  )

  describe.runIf(whyNoNamespaces() === undefined)('with the default options (root)', () => {
    function oneHost() {
      const lan = Lan.of(1)
      onTestFinished(() => lan.remove())
      return lan.hosts[0]
    }

    test('waits although the host has another address by now', async () => {
      const host = oneHost()
      const a = await stopped(start('a', {}, host.launcher))
      host.sh('ip -4 address flush dev eth0', 'ip address add 10.77.0.11/24 dev eth0')
      host.sh('ip route replace default via 10.77.0.254')
      expect(await afterWaiting(start('b', {}, host.launcher), a, 'SIGCONT')).toBe('a,b')
    })

    test('does not wait for a deployment with another multicast address', async () => {
      const { launcher } = oneHost()
      await stopped(start('a', { address: 'ff15::7475:1' }, launcher))
      expect(await start('b', {}, launcher).next()).toBe('b')
    })
  })
})
