// @module-tag slow
import { mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { MEMBERS_MAX } from '../../src/wire/limits.js'
import { guardedLogger } from '../warnings/warnings.js'

const root = join(import.meta.dirname, '../..')
const folder = mkdtempSync(join(tmpdir(), 'tutti-full-group-'))
let Simulation: typeof import('tutti/sim').Simulation

// The simulator, with a limit of four members.
beforeAll(async () => {
  const lowered = path => readFileSync(path, 'utf8').replace(`MEMBERS_MAX = ${MEMBERS_MAX}`, 'MEMBERS_MAX = 4')
  const setup = ({ onLoad }) => onLoad({ filter: /wire.limits\.js$/ }, ({ path }) => ({ contents: lowered(path) }))
  const outfile = join(folder, 'simulation.mjs')
  symlinkSync(join(root, 'node_modules'), join(folder, 'node_modules'), 'junction')
  await build({
    entryPoints: [join(root, 'build/src/sim/simulation.js')],
    outfile,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
    plugins: [{ name: 'lower-limit', setup }],
  })
  Simulation = (await import(pathToFileURL(outfile).href)).Simulation
})
afterAll(() => rmSync(folder, { recursive: true }))

const REFUSAL = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining('the group is full: it has 4 members') }

describe.each([
  ['without servers', {}, {}],
  ['with servers and logs', { servers: 3, log: { dir: 'log' } }, { voter: false }],
])('a group at its limit of members, %s', (_, server, client) => {
  async function started(clients: string) {
    const sim = new Simulation()
    const start = (name, options = client) => sim.join('orders', { name, logger: guardedLogger(), ...options })
    const [a] = await Promise.all([...'abc'].map(name => start(name, server)))
    const others = await Promise.all([...clients].map(name => start(name)))
    await sim.run(1_000)
    return { sim, start, a, others }
  }

  test('refuses a joiner without a view change, and admits it once there is room', async () => {
    const { sim, start, a, others } = await started('d')
    const { id } = a.view
    await expect(start('e')).rejects.toMatchObject(REFUSAL)
    await sim.run(1_000)
    expect(a.view.id).toBe(id)
    await sim.until(others[0].leave())
    expect((await start('e')).view.members).toHaveLength(4)
  })

  test('gives its last place to one of several joiners', async () => {
    const { start } = await started('')
    const results = await Promise.allSettled([...'def'].map(name => start(name)))
    expect(results.flatMap(({ reason }) => reason ?? [])).toMatchObject([REFUSAL, REFUSAL])
  })

  test('admits a member that has restarted', async () => {
    const { sim, start } = await started('d')
    sim.crash('d', { isSilent: true })
    expect((await start('d')).view.members).toHaveLength(4)
  })
})
