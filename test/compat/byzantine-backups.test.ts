import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'tutti'
import { backupLog, inspectBackup, restoreLog } from 'tutti/log'
import { ReplicatedMap } from 'tutti/map'
import { expect, test } from 'vitest'
import { readPublicKeys, writeKeyPairs } from '../../src/cli/key-files.js'
import { runHere } from '../cli/run-here.js'
import { loopback, temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

const NAMES = ['w', 'x', 'y', 'z']

/** The logs a to d with their `keys`, and `next` with the keys of other members. */
function unpacked(fixture: string): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', `${ROOT}test/compat/${fixture}.tar.gz`, '-C', dir])
  writeKeyPairs(`${dir}/next`, NAMES)
  return dir
}

const backUp = (dir: string, ...flags: string[]) => runHere('backup', '--log', `${dir}/d`, `${dir}/file`, ...flags)
const known = (dir: string) => ['--members', `${dir}/keys`, '--checkpoint-bytes', '65536']

const FIXTURES: [name: string, entries: number, needsTrust: boolean][] = [
  ['format-2', 13, false],
  ['format-4', 17, true],
]

test.each(FIXTURES.slice(0, 2))(
  'one log of %s starts a group with another name and other members',
  { tags: 'slow' },
  async (fixture, size, needsTrust) => {
    const dir = unpacked(fixture)
    const saved = await backUp(dir, ...known(dir), '--json')
    expect(saved.stderr).toBe('')
    const verify = ['restore', `${dir}/file`, '--verify', '--members', `${dir}/keys`]
    // Neither has proofs of its checkpoints, and only one reaches back to the first batch.
    const trust = needsTrust ? ['--trust-checkpoint', JSON.parse(saved.stdout).unprovenCheckpoint] : []
    expect((await runHere(...verify)).stderr.includes('--trust-checkpoint')).toBe(needsTrust)
    expect((await runHere(...verify, ...trust)).stdout).toContain('The backup is intact')
    const flags = ['--members', `${dir}/next`, '--old-members', `${dir}/keys`, '--group', 'copy', ...trust]
    const restore = (name: string) => runHere('restore', `${dir}/file`, `${dir}/${name}`, '--name', name, ...flags)
    for (const name of NAMES) expect(await restore(name)).toMatchObject({ code: 0, stderr: '' })
    expect((await restore('w')).stderr).toContain('has a log already')
    const segments = readdirSync(`${dir}/w`).filter(name => name.endsWith('.seg'))
    expect(readFileSync(`${dir}/w/${segments.at(-1)}`)[4]).toBe(7)
    const members = readPublicKeys('', `${dir}/next`)
    for (const added of [1, 2]) {
      const network = loopback()
      const start = (name: string) => {
        const byzantine = { key: readFileSync(`${dir}/next/${name}.key`), members, checkpointBytes: 65_536 }
        return join('copy', {
          ...network,
          failureTimeoutMs: undefined,
          name,
          byzantine,
          receive: false,
          log: { dir: `${dir}/${name}` },
        })
      }
      const groups = await Promise.all(NAMES.map(start))
      try {
        const [map] = await Promise.all(groups.map(group => ReplicatedMap.open(group, 'entries')))
        await map.set(`new ${added}`, true)
        expect([map.size, map.get('key 11')]).toEqual([size + added, 11])
      } finally {
        await Promise.all(groups.map(group => group.leave()))
      }
    }
    await backupLog(`${dir}/z`, `${dir}/second`, { members, checkpointBytes: 65_536 })
  },
)

test('a backup that 0.3.0 has made of format-2 can be read', async () => {
  const members = readPublicKeys('', `${unpacked('format-2')}/keys`)
  expect(await inspectBackup(`${ROOT}test/compat/byzantine.backup`, { members })).toMatchObject({ group: 'ledger' })
})

test('the commands say what a Byzantine group needs', { tags: 'slow' }, async () => {
  const dir = unpacked('format-2')
  const textOf = async (ended: ReturnType<typeof runHere>) => (await ended).stderr.replaceAll(/\s+/g, ' ')
  expect(await textOf(backUp(dir))).toContain('with --members')
  expect(await textOf(backUp(dir, '--members', `${dir}/keys`))).toContain('--checkpoint-bytes')
  expect(await textOf(backUp(dir, ...known(dir).with(1, `${dir}/next`)))).toContain('other members, keys or settings')
  expect(await textOf(runHere('backup', 'ledger', `${dir}/file`, ...known(dir)))).toContain('stop one member')
  expect(existsSync(`${dir}/file`)).toBe(false)
  await backUp(dir, ...known(dir))
  const members = ['--members', `${dir}/keys`]
  const cases: [string[], string][] = [
    [['--verify'], 'with --members'],
    [[`${dir}/out`], 'with --name and --members'],
    [[`${dir}/out`, '--name', 'a'], 'need --members'],
    [[`${dir}/out`, ...members], 'one of a, b, c, d'],
    [[`${dir}/out`, ...members, '--name', 'a', '--servers', '3'], 'servers does not apply'],
    [[`${dir}/out`, '--members', `${dir}/next`, '--name', 'w'], 'signatures by other keys'],
  ]
  for (const [flags, text] of cases) expect(await textOf(runHere('restore', `${dir}/file`, ...flags))).toContain(text)
  await expect(restoreLog(`${dir}/file`, `${dir}/out`, { byzantine: { force: true } as never })).rejects.toThrow(
    'force',
  )
  expect(existsSync(`${dir}/out`)).toBe(false)
})
