// @module-tag slow

import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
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

describe.runIf(whyNoNamespaces() === undefined)('the commands of "Deploy three servers" (root)', () => {
  // served.test.ts covers the rest of the page.
  const [ownServers] = textOf('docs/operations/production.md').split(/^## Dedicated servers$/m)
  const blocks = [...ownServers.matchAll(/^```sh\n([\s\S]*?)^```$/gm)].map(([, commands]) => commands)
  const [install, version, createSecret, addProgram, setPeers, ...fromStep5] = blocks
  const [startA, startB, startC, top, backUp, verify, setLocalPeers, ...untested] = fromStep5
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

  /** Steps 1 to 3. */
  async function prepare(first: Host, ...others: Host[]): Promise<void> {
    expectShown('docs/operations/production.md', 'version', await paste(first, version).all())
    expectShown('docs/operations/production.md', 'secret', await paste(first, createSecret).all())
    for (const { folder } of others) cpSync(join(first.folder, 'secret'), join(folder, 'secret'))
    for (const host of [first, ...others]) await paste(host, addProgram).all()
  }

  /** Steps 4 to 8. */
  async function operate([first, second, third]: Host[], variable: string): Promise<void> {
    const on = (host: Host, commands: string) => paste(host, variable + commands)
    const a = on(first, startA)
    expectShown('docs/operations/production.md', 'waiting', await a.upTo('waiting'))
    const b = on(second, startB)
    await b.upTo('waiting')
    const c = on(third, startC)
    expectShown('docs/operations/production.md', 'up', await a.upTo('is up'))
    for (const server of [b, c]) await server.upTo('is up, start number 1')
    expectShown('docs/operations/production.md', 'top', await on(first, top).all())

    await c.pressCtrlC()
    expectShown('docs/operations/production.md', 'absent', await on(first, top).all())
    expectShown('docs/operations/production.md', 'restarted', await on(third, startC).upTo('is up'))

    expectShown('docs/operations/production.md', 'backup', await on(second, backUp).all())
    expectShown('docs/operations/production.md', 'verified', await on(second, verify).all())
  }

  test('are all run below', () => expect(untested).toEqual([]))

  test('work on three hosts', async () => {
    const lan = Lan.of(3)
    onTestFinished(() => lan.remove())
    const [first, ...others] = lan.hosts.map(hostOn)
    await prepare(first, ...others)
    const variable = setPeers.replace(/10\.0\.0\.(\d)/g, (_, number) => lan.address(number - 1))
    await operate([first, ...others], variable)
  })

  test('work on one machine', async () => {
    const network = new Namespace('machine')
    onTestFinished(() => network.remove())
    const host = hostOn(network)
    await prepare(host)
    await operate([host, host, host], setLocalPeers)
  })
})
