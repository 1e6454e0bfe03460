// @module-tag soak

import { execFile, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { notePrintedWarnings } from '../../warnings/warnings.js'

interface Trial {
  readonly clients: readonly { readonly events: string[]; readonly recovered: boolean[] }[]
  readonly maps: readonly string[][]
  readonly restarts: readonly number[]
  readonly output: string
  readonly daemon: string
}

const RELOADS = 5
const TRIAL = fileURLToPath(new URL('pm2-trial.mjs', import.meta.url))
/** A host whose only link leads nowhere. The namespace ends with its last process. */
const HOST = `set -e
  ip link set lo up
  ip link add eth0 type veth peer name far
  ip address add 10.77.0.1/24 dev eth0
  ip link set far up
  ip link set eth0 up
  ip route add default dev eth0
  exec "$@"`
const ISOLATED = ['--net', 'sh', '-c', HOST, 'sh']
const run = promisify(execFile)

describe.runIf(spawnSync('unshare', [...ISOLATED, 'true']).status === 0)('pm2 (root)', () => {
  let dir: string
  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'tutti-pm2-'))
    await run('npm', ['install', '--prefix', dir, '--prefer-offline', '--ignore-scripts', '--no-audit', 'pm2@7.0.4'])
  }, 300_000)
  afterAll(() => rmSync(dir, { recursive: true, force: true }))

  test.for([
    { network: 'multicast', PEERS: undefined },
    { network: 'peers', PEERS: '10.77.0.1' },
  ])('the web app loses nothing in five reloads, with $network', { timeout: 600_000 }, async ({ network, PEERS }) => {
    const env = {
      ...process.env,
      PEERS,
      PM2_HOME: join(dir, network),
      PM2_DISCRETE_MODE: 'true',
      PM2_DISABLE_VERSION_CHECK: 'true',
    }
    const trial = [process.execPath, TRIAL, join(dir, 'node_modules/pm2/bin/pm2'), String(RELOADS)]
    const { stdout } = await run('unshare', [...ISOLATED, ...trial], { env, maxBuffer: 2 ** 26 })
    const { clients, maps, restarts, output, daemon }: Trial = JSON.parse(stdout)
    const between = (events: string[]) => events.slice(events.indexOf('say begin'), events.indexOf('say end'))
    const broadcasts = between(clients[0].events)
    const runs = output.match(/(?<=report of ).*/g)!.sort()
    console.log(
      `${broadcasts.length} broadcasts, ${runs.length} runs\n${output.replace(/(report of|listening) .*\n/g, '')}`,
    )

    notePrintedWarnings(output)
    expect(restarts).toEqual([RELOADS, RELOADS])
    expect(daemon).not.toContain('SIGKILL')
    expect(broadcasts.length).toBeGreaterThan(100)
    expect(new Set(broadcasts).size).toBe(broadcasts.length)
    for (const { events, recovered } of clients) {
      expect(recovered.length).toBeGreaterThan(RELOADS)
      expect(recovered.slice(1)).not.toContain(false)
      expect(between(events)).toEqual(broadcasts)
    }
    expect([...new Set(runs)]).toEqual(runs)
    const reported = broadcasts.flatMap(event => /^report (.*)/.exec(event)?.[1] ?? []).sort()
    const finished = runs.filter(time => time <= reported.at(-1)!)
    expect(reported.length).toBeGreaterThanOrEqual(RELOADS)
    expect(reported).toEqual(finished.filter(time => time >= reported[0]))
    for (const keys of maps) expect(keys.sort().slice(0, finished.length)).toEqual(finished)
  })
})
