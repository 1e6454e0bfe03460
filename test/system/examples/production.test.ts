// @module-tag slow

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { runHere } from '../../cli/run-here.js'
import { freeRange } from '../../ports.js'
import { textOf } from '../../repo/docs/files.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { watchWarnings } from '../../warnings/warnings.js'
import { examples, killExamples } from './example.js'

afterEach(killExamples)

const HEALTHY = { timeout: 60_000, interval: 500 }

async function deployment() {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-production-'))
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }))
  writeFileSync(join(cwd, 'secret'), (await runHere('key', '--secret')).stdout)
  const run = examples({ cwd, join: { port: freeRange() } })
  return (name: string) => run('production/server.mjs', name, '127.0.0.1')
}

test('two of the three servers continue from their logs after all are killed', async () => {
  const start = await deployment()
  const first = ['a', 'b', 'c'].map(start)
  for (const server of first) await server.shows('is up, start number 1')
  await Promise.all(first.map(server => server.kill()))

  const second = ['b', 'c'].map(start)
  for (const server of second) await server.shows('is up, start number 2')
  for (const server of second) expect(await server.kill('SIGTERM')).toBe('SIGTERM')
})

test.runIf(process.platform === 'linux')('the server exits with 1 when its disk fails', async () => {
  const [a, b, c] = ['a', 'b', 'c'].map(await deployment())
  for (const server of [a, b, c]) await server.shows('is up')
  execFileSync('prlimit', ['--pid', String(a.pid), '--fsize=100'])
  await c.kill('SIGTERM') // the next view is a write
  expect(await a.ended).toBe(1)
  expect(a.output).toContain('ERR_TUTTI_LOG')
})

test('a server that has waited for a majority reports its exclusion, and no warning', async () => {
  const start = await deployment()
  const [a, b, c] = ['a', 'b', 'c'].map(start)
  for (const server of [a, b, c]) await server.shows('is up')
  await Promise.all([b.kill(), c.kill()])
  await start('b').shows('b is up, start number 2')
  await a.shows(/a was excluded \(\w+\), and rejoins/)
  expect(a.output).not.toContain('TUTTI_EXCLUDED')
})

/** The shell blocks of a page, or of one of its sections. */
function commandsIn(page: string, heading = ''): string[] {
  const text = textOf(`docs/operations/${page}.md`)
  const section = heading === '' ? text : text.split(/^## /m).find(each => each.startsWith(`${heading}\n`))!
  return [...section.matchAll(/^ *```sh\n([\s\S]*?)^ *```$/gm)].map(([, commands]) => commands)
}

describe.runIf(whyNoNamespaces() === undefined)('the commands of the manual for production (root)', () => {
  const [install, version, createSecret, setVariables, ...fromStep4] = commandsIn('production')
  const [serveA, askHealth, top, publishAndConsume, setLocalVariables, ...untested] = fromStep4
  // Newer versions of npm warn about settings of the machine, which would change the output of `npx`.
  const npm = { npm_config_prefer_offline: 'true', npm_config_audit: 'false', npm_config_loglevel: 'error' }
  const env = { ...process.env, NO_COLOR: '1', ...npm }
  let home: string

  /** A host with the project in `folder`. */
  interface Host {
    readonly network: Namespace
    readonly folder: string
  }

  /** Pastes commands into a new terminal. They end with the host's network, at the latest. */
  function paste({ network, folder }: Host, commands: string) {
    const [program, ...args] = [...network.launcher, 'sh', '-ec', commands]
    const child = watchWarnings(spawn(program, args, { cwd: folder, env, detached: true }))
    const ended = once(child, 'close')
    let output = ''
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', text => {
        output += text
      })
    }
    return {
      /** Resolves with the output up to the end of the first line that has the text. */
      async upTo(text: string): Promise<string> {
        const lines = new RegExp(`^[^]*?${text}.*\\n`)
        await expect.poll(() => output).toMatch(lines)
        return lines.exec(output)![0]
      },
      /** Resolves with the whole output. The commands must succeed. */
      async all(): Promise<string> {
        expect(await ended, output).toEqual([0, null])
        return output
      },
      async pressCtrlC(): Promise<void> {
        process.kill(-child.pid!, 'SIGINT')
        await ended
      },
      async kill(): Promise<void> {
        process.kill(-child.pid!, 'SIGKILL')
        await ended
      },
    }
  }

  // Step 1 needs the registry, which the hosts cannot reach. So it runs once, and each host gets a copy of the project.
  beforeAll(() => {
    home = mkdtempSync(join(tmpdir(), 'tutti-deploy-'))
    const options = { cwd: home, env, stdio: 'pipe' } as const
    execFileSync('npm', ['pack', '--ignore-scripts', fileURLToPath(new URL('../../..', import.meta.url))], options)
    execFileSync('sh', ['-ec', install.replace('/path/to', home)], options)
  }, 600_000)
  afterAll(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }))

  function hostOn(network: Namespace): Host {
    const folder = join(home, network.name)
    cpSync(join(home, 'orders'), folder, { recursive: true, verbatimSymlinks: true })
    return { network, folder }
  }

  /** Steps 1 and 2. */
  async function prepare(first: Host, ...others: Host[]): Promise<void> {
    expectShown('docs/operations/production.md', 'version', await paste(first, version).all())
    expectShown('docs/operations/production.md', 'secret', await paste(first, createSecret).all())
    for (const { folder } of others) cpSync(join(first.folder, 'secret'), join(folder, 'secret'))
  }

  test('are all run below', () => expect(untested).toEqual([]))

  test('deploy a feed, replace a dead machine, and make a backup', async () => {
    const lan = Lan.of(5)
    onTestFinished(() => lan.remove())
    const [a, b, c, replacement, client] = lan.hosts.map(hostOn)
    await prepare(a, b, c, replacement, client)
    const on = (host: Host, commands: string) =>
      paste(
        host,
        (setVariables + commands).replace(/10\.0\.0\.(\d)/g, (_, number) => lan.address(number - 1)),
      )
    const awaitHealth = (host: Host) =>
      vi.waitFor(async () => {
        const answer = await on(host, askHealth.replace('curl', 'curl --silent')).all()
        expectShown('docs/operations/production.md', 'healthz', answer)
      }, HEALTHY)

    const servers = Object.entries({ a, b, c }).map(([name, host]) => on(host, serveA.replace(' a ', ` ${name} `)))
    for (const host of [a, b, c]) await awaitHealth(host)
    expectShown('docs/operations/production.md', 'top', await on(a, top).all())
    const consumer = on(client, publishAndConsume)
    expectShown('docs/operations/production.md', 'consumer', /^stored.*/m.exec(await consumer.upTo('stored'))![0])
    await consumer.pressCtrlC()

    const [listSeats, serveReplacement] = commandsIn('procedures', 'Replace a dead machine')
    await servers[2].kill()
    c.network.sh('ip link set eth0 down')
    await vi.waitFor(async () => expect(await on(a, listSeats).all()).toMatch(/ c +absent$/m), HEALTHY)
    on(replacement, serveReplacement)
    await awaitHealth(replacement)
    expect((await on(a, listSeats).all()).match(/ [abc] +votes$/gm)).toHaveLength(3)
    expect(await on(client, publishAndConsume.replace('apples', 'pears')).upTo('pears')).not.toContain('apples')

    const saved = await on(b, commandsIn('procedures', 'Back up')[0]).all()
    expectShown('docs/operations/procedures.md', 'backup', saved.replace(/^tutti: waiting.*\n/gm, ''))
  })

  test('run the servers of your own program on one machine', async () => {
    const network = new Namespace('machine')
    onTestFinished(() => network.remove())
    const host = hostOn(network)
    await prepare(host)
    const [addProgram, startA, ...others] = commandsIn('own-servers')
    expect(others).toEqual([])
    await paste(host, addProgram).all()
    const start = (name: string) => paste(host, setLocalVariables + startA.replace(' a ', ` ${name} `))

    const a = start('a')
    expectShown('docs/operations/own-servers.md', 'waiting', await a.upTo('waiting'))
    const b = start('b')
    await b.upTo('waiting')
    const c = start('c')
    expectShown('docs/operations/own-servers.md', 'up', await a.upTo('is up'))
    for (const server of [b, c]) await server.upTo('is up, start number 1')

    await c.pressCtrlC()
    expectShown('docs/operations/own-servers.md', 'absent', await paste(host, setLocalVariables + top).all())
    expectShown('docs/operations/own-servers.md', 'restarted', await start('c').upTo('is up'))
  })
})
