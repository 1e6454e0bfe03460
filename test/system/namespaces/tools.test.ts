// @module-tag slow

// `tutti top` and `tutti probe` between hosts, as an operator sees them.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'

const TUTTI = [process.execPath, resolve('dist/src/cli/main.js')]
/** `tutti top` erases the screen with this before each overview. */
const ERASE = '\x1b[J'

describe.runIf(whyNoNamespaces() === undefined)('on three hosts (root)', () => {
  let lan: Lan
  let cwd: string
  beforeEach(async () => {
    lan = Lan.of(3)
    cwd = mkdtempSync(`${tmpdir()}/tutti-tools-`)
    for (const host of lan.hosts) await expect.poll(() => host.sh('ip link show eth0')).toContain('state UP')
  })
  afterEach(() => {
    lan.remove()
    rmSync(cwd, { recursive: true, force: true, maxRetries: 5 })
  })

  function start(host: number, ...command: string[]) {
    const [program, ...args] = [...lan.launcher(host), ...command]
    const child = spawn(program, args, { cwd, env: { ...process.env, NO_COLOR: '1' } })
    let output = ''
    child.stdout.on('data', text => {
      output += text
    })
    const shows = (text: string | RegExp) => expect.poll(() => output.split(ERASE).at(-1)).toMatch(text)
    return { child, shows, code: once(child, 'close').then(([code]) => code) }
  }

  const onTerminal = (host: number, args: string) =>
    start(host, 'script', '-qefc', `stty rows 50 cols 120; exec '${TUTTI.join("' '")}' ${args}`, '/dev/null')

  const setPorts = (state: string, ...hosts: number[]) =>
    lan.switch.sh(...hosts.map(i => `ip link set ${lan.portOf(lan.hosts[i])} ${state}`))

  test('a live top shows a pulled cable, a reboot of the switch and a host that is off', async () => {
    writeFileSync(`${cwd}/secret`, 'a secret of enough bytes')
    const peers = lan.hosts.map((_, i) => lan.address(i)).join()
    const server = [process.execPath, resolve('examples/production/server.mjs')]
    const servers = ['a', 'b', 'c'].map((name, i) => start(i, ...server, name, peers))
    for (const { shows } of servers) await shows('is up')
    const top = onTerminal(0, `top orders --peers ${peers} --secret-file secret`)
    const healthy = /3 members in view \d+, encrypted.*\s+\S*\s+member by rank/
    await top.shows(healthy)

    setPorts('down', 2)
    await top.shows(/3 members.*No answer from c\./s)
    setPorts('up', 2)
    await top.shows(healthy)

    setPorts('down', 0, 1, 2)
    await top.shows(/No member that answers has a quorum\. No answer from b, c\./)
    setPorts('up', 0, 1, 2)
    await top.shows(healthy)

    servers[0].child.kill('SIGKILL')
    await top.shows(/2 members.*1 of 3 seats is absent: a\./s)
    setPorts('down', 0, 1, 2)
    await top.shows(/orders: no answer.*Last seen: b, c\./s)
    setPorts('up', 0, 1, 2)
    await top.shows(/2 members.*1 of 3 seats is absent: a\./s)
  })

  test('probes in scripts that start 3 s apart find each other, and a lone one says what it has not shown', async () => {
    lan.cut(lan.hosts[2])
    const [first, lone] = [0, 2].map(host => start(host, ...TUTTI, 'probe'))
    await delay(3_000)
    const second = start(1, ...TUTTI, 'probe')
    await first.shows(`multicast works to and from ${lan.address(1)}\n`)
    await second.shows(`multicast works to and from ${lan.address(0)}\n`)
    await lone.shows(/^eth0.*no other host was heard$/m)
    expect(await Promise.all([first.code, second.code, lone.code])).toEqual([0, 0, 0])
  })

  test('on a terminal, a probe listens until Ctrl-C, and tells one direction from both', async () => {
    const first = onTerminal(0, 'probe')
    await first.shows('Listening on eth0')
    lan.block([[lan.hosts[0], lan.hosts[2]]])
    for (const host of [1, 2]) onTerminal(host, 'probe')
    await first.shows(`works to and from ${lan.address(1)}; only one direction was shown with ${lan.address(2)}`)
    first.child.stdin.write('\x03')
    expect(await first.code).toBe(0)
  })
})
