import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { loopback, temporaryDirectory, until } from './loopback.js'
import { ROOT } from './release.js'

/** Four logs with checkpoints, and the keys that were made for them. */
const FIXTURE = `${ROOT}test/compat/format-2.tar.gz`
const NAMES = ['a', 'b', 'c', 'd']
const ENTRIES = new Map<string, unknown>([
  ['tagged', [undefined, 2n ** 70n, Float32Array.of(1.5), JSON.parse('{"__proto__":1}')]],
  ...Array.from({ length: 12 }, (_, i) => [`key ${i}`, i] as const),
])

function start(dir: string, name: string, { port } = loopback(), log = name) {
  const members = Object.fromEntries(NAMES.map(name => [name, readFileSync(`${dir}/keys/${name}.pub`)]))
  const byzantine = { key: readFileSync(`${dir}/keys/${name}.key`), members, checkpointBytes: 65_536 }
  return join('ledger', {
    interface: '127.0.0.1',
    port,
    name,
    byzantine,
    receive: false,
    log: { dir: `${dir}/${log}` },
  })
}

async function withMaps(dir: string, use: (maps: ReplicatedMap<unknown>[]) => Promise<unknown>) {
  const network = loopback()
  const groups = await Promise.all(NAMES.map(name => start(dir, name, network)))
  try {
    await use(await Promise.all(groups.map(group => ReplicatedMap.open(group, 'entries'))))
  } finally {
    await Promise.all(groups.map(group => group.leave()))
  }
}

test('logs of format 2 open whole, and can be continued', async () => {
  if (process.env.RECORD_BYZANTINE) await record()
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', FIXTURE, '-C', dir])
  await expect(start(dir, 'a', loopback(), 'b')).rejects.toThrow('the log belongs to the member b')
  await withMaps(dir, async maps => {
    await maps[0].set('new', true)
    await until(() => maps.every(map => map.has('new')))
    for (const map of maps) expect(new Map(map)).toEqual(new Map([...ENTRIES, ['new', true]]))
  })
  const files = readdirSync(`${dir}/a`).filter(name => /\.(log|state)$/.test(name))
  const formats = files.map(name => `${name.split('.')[1]} ${readFileSync(`${dir}/a/${name}`)[4]}`)
  expect(new Set(formats)).toEqual(new Set(['log 2', 'state 2']))
})

async function record() {
  const dir = temporaryDirectory()
  execFileSync(process.execPath, [`${ROOT}dist/src/cli/main.js`, 'key', ...NAMES, '--dir', `${dir}/keys`])
  await withMaps(dir, async ([map]) => {
    for (const [key, value] of ENTRIES) await map.set(key, value)
  })
  execFileSync('tar', ['-czf', FIXTURE, '--exclude=reserve*', '-C', dir, 'keys', ...NAMES])
}
