// @module-tag slow

import { spawn, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { Servers } from '../../cli/servers.js'
import { allowWarnings, watchWarnings } from '../../warnings/warnings.js'
import { killExamples } from './example.js'

const at = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url))
const canRun = process.platform !== 'win32' && spawnSync('python3', ['--version']).status === 0

afterEach(killExamples)
allowWarnings('TUTTI_MESSAGES_REMOVED')

/** Starts the example in a project whose `tutti` command stays on the servers' ports. */
function startClient({ dir, network }: Servers) {
  mkdirSync(join(dir, 'node_modules/.bin'), { recursive: true })
  const script = `#!/bin/sh\nexec "${process.execPath}" "${at('dist/src/cli/main.js')}" "$@" ${network.join(' ')}\n`
  writeFileSync(join(dir, 'node_modules/.bin/tutti'), script, { mode: 0o755 })
  const env = { ...process.env, PEERS: '127.0.0.1' }
  const child = watchWarnings(spawn('python3', [at('examples/served/client.py')], { cwd: dir, env }))
  onTestFinished(() => void child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', text => {
      output += text
    })
  const shows = (text: string) => expect.poll(() => output).toContain(text)
  return {
    shows,
    order(line: string, answer: string): Promise<void> {
      output = ''
      child.stdin.write(`${line}\n`)
      return shows(answer)
    },
    async end(): Promise<number> {
      child.stdin.end()
      return (await once(child, 'close'))[0]
    },
  }
}

test.runIf(canRun)(
  'a client in Python starts before the servers, and survives their restarts',
  { timeout: 180_000 },
  async () => {
    const servers = new Servers('--secret-file', 'secret')
    writeFileSync(join(servers.dir, 'secret'), randomBytes(32).toString('hex'))
    const client = startClient(servers)
    await client.shows('waiting: ')
    await servers.start()
    await client.shows('ready')
    await client.order('1 apples', 'order 1 is stored')

    await servers.stop('SIGTERM')
    await client.order('1 pears', 'order 1 is not confirmed')
    await servers.start()
    await client.order('1 plums', 'order 1 exists')
    await client.order('2 figs', 'order 2 is stored')

    await servers.stop('SIGKILL')
    await servers.start()
    await client.order('2 plums', 'order 2 exists')
    expect(await client.end()).toBe(0)

    const state = servers.run('state', 'orders', '--secret-file', 'secret')
    expect([await state.ended, state.output]).toEqual([0, expect.stringMatching(/apples.*figs/s)])
  },
)
