import { execFileSync } from 'node:child_process'
import { appendFileSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'tutti'
import { backupLog, inspectBackup, inspectLog, openFileLog, restoreLog, salvageLog } from 'tutti/log'
import { describe, expect, test } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { runHere } from '../cli/run-here.js'
import { loopback, temporaryDirectory } from '../compat/loopback.js'
import { ROOT } from '../compat/release.js'

/** A directory with the logs a, b and c of a stopped group. */
function stopped(): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', `${ROOT}test/compat/logs/eedddce.tar.gz`, '-C', dir, '--strip-components=1', 'killed'])
  return dir
}

const contentsOf = (dir: string) => readdirSync(dir).map(name => [name, readFileSync(`${dir}/${name}`, 'base64')])
const lastSegmentOf = (dir: string) => `${dir}/${readdirSync(dir).findLast(name => name.endsWith('.log'))}`

describe("the backup of a stopped member's log", { tags: 'slow' }, () => {
  test('is private, changes nothing in the log, and overwrites no file', async () => {
    const dir = stopped()
    appendFileSync(lastSegmentOf(`${dir}/a`), 'torn')
    const before = contentsOf(`${dir}/a`)
    const { index } = await inspectLog(`${dir}/a`)
    expect(await backupLog(`${dir}/a`, `${dir}/file`)).toMatchObject({ group: 'old-logs', index })
    expect(contentsOf(`${dir}/a`)).toEqual(before)
    expect(statSync(`${dir}/file`).mode & 0o777).toBe(0o600)
    await expect(backupLog(`${dir}/b`, `${dir}/file`)).rejects.toThrow('exists already')
    await expect(backupLog(`${dir}/b`, `${dir}/absent/file`)).rejects.toThrow('cannot be written (ENOENT)')
  })

  test('is refused for a log that is in use, damaged, salvaged, empty or Byzantine without keys, and leaves no file', async () => {
    const dir = stopped()
    const out = temporaryDirectory()
    const codeOf = (name: string) => backupLog(`${dir}/${name}`, `${out}/file`).catch(({ code }) => code)
    const log = await openFileLog({ dir: `${dir}/a`, group: 'old-logs' })
    expect(await codeOf('a')).toBe('ERR_TUTTI_LOG_LOCKED')
    await log.close()
    writeFileSync(lastSegmentOf(`${dir}/c`), readFileSync(lastSegmentOf(`${dir}/c`)).fill(1, 2_000, 2_010))
    expect(await codeOf('c')).toBe('ERR_TUTTI_LOG_CORRUPT')
    await salvageLog(`${dir}/c`, `${dir}/salvaged`)
    expect(await codeOf('salvaged')).toBe('ERR_TUTTI_LOG_CORRUPT')
    await (await openFileLog({ dir: `${dir}/empty`, group: 'old-logs' })).close()
    expect(await codeOf('empty')).toBe('ERR_TUTTI_STATE')
    execFileSync('tar', ['-xzf', `${ROOT}test/compat/format-2.tar.gz`, '-C', dir])
    expect(await codeOf('d')).toBe('ERR_TUTTI_OPTION')
    expect(readdirSync(out)).toEqual([])
  })
})

describe('restoring', () => {
  async function backedUp(): Promise<{ dir: string; file: string }> {
    const dir = stopped()
    await backupLog(`${dir}/a`, `${dir}/file`)
    return { dir, file: `${dir}/file` }
  }

  test('gives the group another name and other options, and no votes of the old member', { tags: 'slow' }, async () => {
    const { dir, file } = await backedUp()
    const flags = '--group staging --servers 5 --failure-timeout-ms 2000 --slow-member 500 --json'.split(' ')
    const { code, stdout } = await runHere('restore', file, `${dir}/new`, ...flags)
    expect([code, JSON.parse(stdout)]).toMatchObject([0, { group: 'staging', quorumMin: 3 }])
    const persisted = new PersistentState()
    const log = await openFileLog({ dir: `${dir}/new`, group: 'staging', visit: all => persisted.takeAll(all) })
    await log.close()
    expect(persisted.last?.view).toMatchObject({ servers: 5, quorumMin: 3, failureTimeoutMs: 2_000, slowMs: 500 })
    expect(persisted).toMatchObject({ promised: 0, vote: null, lives: { size: 1 } })
    await expect(join('old-logs', { ...loopback(), log: { dir: `${dir}/new` } })).rejects.toThrow('"staging"')
  })

  test('never overwrites a log, and checks its options first', async () => {
    const { dir, file } = await backedUp()
    const before = contentsOf(`${dir}/b`)
    await expect(restoreLog(file, `${dir}/b`)).rejects.toThrow('has a log already')
    expect(contentsOf(`${dir}/b`)).toEqual(before)
    await expect(restoreLog(file, `${dir}/new`, { servers: 3, quorumMin: 1 })).rejects.toThrow('implies quorumMin: 2')
    expect(readdirSync(dir)).not.toContain('new')
  })

  test('refuses a backup that is cut off, changed or extended anywhere, and leaves no log', {
    tags: 'slow',
  }, async () => {
    const { dir, file } = await backedUp()
    const whole = readFileSync(file)
    const places = [15, 20, 24, 39, 60, whole.length >> 1, whole.length - 25, whole.length - 24, whole.length - 1]
    const flipped = (at: number) => Buffer.from(whole).fill(~whole[at], at, at + 1)
    const cut = [0, 5, ...places].map(at => whole.subarray(0, at))
    for (const bytes of [...cut, ...places.map(flipped), Buffer.concat([whole, whole])]) {
      writeFileSync(file, bytes)
      await expect(inspectBackup(file)).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
    }
    writeFileSync(file, whole.subarray(0, -1))
    await expect(restoreLog(file, `${dir}/new`)).rejects.toThrow('is incomplete')
    expect(readdirSync(`${dir}/new`)).toEqual([])
    writeFileSync(file, 'tutti backup 3\n')
    await expect(inspectBackup(file)).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
    await expect(inspectBackup(`${dir}/facts.json`)).rejects.toThrow('is not a file that `tutti backup` has written')
  })
})
