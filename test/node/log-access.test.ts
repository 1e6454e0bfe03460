// Who can read the files of a log, which directories are synced, and who has the lock.
import { execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { Readable } from 'node:stream'
import { join } from 'tutti'
import { inspectLog, openFileLog, restoreLog, salvageLog, setLogAside } from 'tutti/log'
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { setAside } from '../../src/log/set-aside.js'
import { toolWriter } from '../../src/log/tool-writer.js'
import { createLogDirectory } from '../../src/node/files/backup-files.js'
import { POOL_CALLS } from '../../src/node/files/file-calls.js'
import { openDirectory } from '../../src/node/files/file-disk.js'
import { loopback, temporaryDirectory } from '../compat/loopback.js'
import { ROOT } from '../compat/release.js'
import { entry, Progress } from '../log/log-suite.js'

const NOBODY = 65_534
const isRoot = process.geteuid?.() === 0
const isPosix = process.platform !== 'win32'

let root: string
let umask: number

beforeEach(() => {
  root = fs.realpathSync(temporaryDirectory())
  umask = process.umask(0o022)
})
afterEach(() => {
  process.umask(umask)
  vi.restoreAllMocks()
})

const modeOf = (path: string): string => (fs.statSync(path).mode & 0o777).toString(8)
const locksIn = (dir: string): string[] => fs.readdirSync(dir).filter(name => name.startsWith('lock-'))
const modesIn = (dir: string): string[] => [...new Set(fs.readdirSync(dir).map(name => modeOf(`${dir}/${name}`)))]

function directory(name: string, mode: number): string {
  fs.mkdirSync(`${root}/${name}`)
  fs.chmodSync(`${root}/${name}`, mode)
  return `${root}/${name}`
}

/** Writes a segment, a checkpoint and a backup of removed messages. */
async function fill(dir: string): Promise<void> {
  const log = await openFileLog({ dir, group: 'shop' })
  const writer = toolWriter(log)
  await writer.write([entry('session')])
  await log.save(1, Readable.from([Buffer.from('session')]))
  await log.keep!('1-1', Readable.from([Buffer.from('session')]))
  await writer.finish()
}

describe.runIf(isPosix)('modes', () => {
  test('a new directory is private, and its new parents follow the umask', async () => {
    await fill(`${root}/data/a`)
    expect([modeOf(`${root}/data`), modeOf(`${root}/data/a`)]).toEqual(['755', '700'])
  })

  test('so do the parents of a restored or salvaged log', async () => {
    execFileSync('tar', ['-xzf', `${ROOT}test/compat/format-8.tar.gz`, '-C', root])
    await restoreLog(`${root}/backup`, `${root}/restored/a`)
    await salvageLog(`${root}/a`, `${root}/salvaged/a`)
    const paths = ['restored', 'restored/a', 'salvaged', 'salvaged/a']
    expect(paths.map(path => modeOf(`${root}/${path}`))).toEqual(['755', '700', '755', '700'])
  })

  describe.each([
    { mode: 0o755, file: '600', folder: '700' },
    { mode: 0o711, file: '600', folder: '700' },
    { mode: 0o750, file: '644', folder: '755' },
  ])('in a directory with the mode $mode, files get $file', ({ mode, file, folder }) => {
    test('when they are written or set aside', async () => {
      const dir = directory('a', mode)
      await fill(dir)
      expect([modeOf(dir), modesIn(dir)]).toEqual([mode.toString(8), [file]])
      expect(modeOf(await setLogAside(dir))).toBe(folder)
    })

    test('when they are restored or salvaged', async () => {
      execFileSync('tar', ['-xzf', `${ROOT}test/compat/format-8.tar.gz`, '-C', root])
      await restoreLog(`${root}/backup`, directory('restored', mode))
      await salvageLog(`${root}/a`, directory('salvaged', mode))
      expect([modesIn(`${root}/restored`), modesIn(`${root}/salvaged`)]).toEqual([[file], [file]])
    })

    test('when an earlier release has written them, but other files stay', async () => {
      const dir = directory('a', mode)
      await fill(dir)
      fs.mkdirSync(`${dir}/damaged-0000abcd`)
      for (const name of fs.readdirSync(dir)) fs.chmodSync(`${dir}/${name}`, name.startsWith('damaged') ? 0o755 : 0o644)
      fs.writeFileSync(`${dir}/notes`, '')
      await (await openFileLog({ dir, group: 'shop' })).close()
      const names = ['0000000000000001.seg', '0000000000000001.state', 'removed-1-1-1.backup', 'damaged-0000abcd']
      expect([...names, 'notes'].map(name => modeOf(`${dir}/${name}`))).toEqual([file, file, file, folder, '644'])
    })
  })

  test.runIf(isRoot)("the files that root creates belong to the directory's owner", async () => {
    const [dir, restored] = [directory('a', 0o755), directory('restored', 0o755)]
    for (const each of [dir, restored]) fs.chownSync(each, NOBODY, NOBODY)
    await fill(dir)
    execFileSync('tar', ['-xzf', `${ROOT}test/compat/format-8.tar.gz`, '-C', root, 'backup'])
    await restoreLog(`${root}/backup`, restored)
    await setLogAside(dir)
    expect(execFileSync('find', [dir, restored, '!', '-uid', `${NOBODY}`], { encoding: 'utf8' })).toBe('')
  })
})

test('a copy with only the guard is refused by commands too, even after a restore has failed there', async () => {
  await fill(root)
  for (const name of fs.readdirSync(root)) if (!name.endsWith('.log')) fs.rmSync(`${root}/${name}`)
  await expect(createLogDirectory(root, () => Promise.reject(new Error('no room')))).rejects.toThrow('no room')
  await expect(inspectLog(root)).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
})

describe.runIf(isRoot)('a process with a new user id', () => {
  /** Runs calls of `tutti/log` as that user. Returns the message of the error of each one, if any. */
  function errorsOf(uid: number, ...calls: string[]): string[] {
    const program = `
      const log = await import('${ROOT}build/src/log-directory.js')
      const [dir, open] = ['${root}/a', dir => log.openFileLog({ dir, group: 'shop' }).then(each => each.close())]
      process.umask(0o007)
      process.setgid(2000)
      process.setuid(${uid})
      for (const call of [${calls.map(call => `() => ${call}`)}])
        console.log(await call().then(() => '', error => error.code + ' ' + error.message))`
    const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' })
    return stdout.split('\n').slice(0, -1)
  }

  const denial = (path: string, mode: number) =>
    expect.stringMatching(
      `^ERR_TUTTI_LOG .*EACCES.* ${root}/${path} belongs to user 1001 and group 2000, and has the mode ${mode}. ` +
        `This process runs as user 1002 .*chown -R 1002 ${root}/a\``,
    )

  async function prepare(mode: number): Promise<void> {
    fs.chmodSync(root, 0o755)
    fs.chownSync(directory('a', mode), 1001, 2000)
    await fill(`${root}/a`)
  }

  test.each([
    ['directory', 0o700, 'a', 700],
    ['segments', 0o775, 'a/0000000000000001.seg', 600],
  ])('is told the owner and the mode of the %s, and a remedy that works', async (_, mode, path, shown) => {
    await prepare(mode)
    const errors = errorsOf(1002, 'open(dir)', 'log.inspectLog(dir)', 'log.reformLog(dir)')
    expect(errors).toEqual(Array(3).fill(denial(path, shown)))
    execFileSync('sh', ['-c', /`(chmod .*?)`/.exec(errors[0])![1]])
    expect([1002, 1003].flatMap(uid => errorsOf(uid, 'open(dir)'))).toEqual(['', ''])
  })

  test('is told why it cannot take the lock, or create a directory', async () => {
    await prepare(0o750)
    expect(errorsOf(1002, 'open(dir)', 'log.setLogAside(dir)', `open('${root}/b/c')`)).toEqual([
      denial('a', 750),
      denial('a', 750),
      expect.stringMatching(`${root} belongs to user 0 .* mode 755.*choose another one`),
    ])
  })
})

describe.runIf(isPosix)('syncs', () => {
  /** The renames, and the paths of the directories that are synced. */
  function watchCalls(): string[] {
    const [events, paths, { call }] = [[] as string[], new Map<unknown, string>(), POOL_CALLS]
    vi.spyOn(POOL_CALLS, 'call').mockImplementation(async (name, ...args) => {
      const result = await call(name, ...args)
      if (name === 'open') paths.set(result, `${args[0]}`)
      if (name === 'fsync' || name === 'rename') events.push(name === 'fsync' ? paths.get(args[0])! : name)
      return result
    })
    return events
  }

  test('the parent of each new directory is synced', async () => {
    const events = watchCalls()
    await (await openDirectory(`${root}/data/a`)).release()
    await (await openDirectory(`${root}/data/a`)).release()
    expect(events).toEqual([`${root}/data`, root])
  })

  test('a folder is on disk before a file moves there, and the file is there before it has left', async () => {
    await fill(root)
    const events = watchCalls()
    const disk = await openDirectory(root)
    const aside = await setAside(disk, 'aside').finally(() => disk.release())
    expect(events).toEqual([root, root, 'rename', aside, root, 'rename', aside, root])
  })
})

describe.runIf(isPosix)('the lock', () => {
  /** What a second host does, to which the lock looks dead. */
  function takeOver(dir: string) {
    for (const name of locksIn(dir)) fs.rmSync(`${dir}/${name}`)
    fs.writeFileSync(`${dir}/lock-0123456789abcdef`, '')
    return openFileLog({ dir, group: 'shop' })
  }

  test('a busy owner writes nothing once another host has the log, which has all that was synced', async () => {
    const first = await openFileLog({ dir: root, group: 'shop' })
    const progress = new Progress()
    first.start(progress)
    const writing = setInterval(() => first.append([entry('first')], true), 1)
    onTestFinished(() => clearInterval(writing))
    await progress.when(() => progress.syncedTo > 5)
    const second = await takeOver(root)
    const segment = fs.readFileSync(`${root}/0000000000000001.seg`)
    await progress.when(() => progress.failure !== undefined)
    await first.close()
    expect(progress.failure).toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
    expect(second.last).toBeGreaterThanOrEqual(progress.syncedTo)
    expect([fs.readFileSync(`${root}/0000000000000001.seg`), locksIn(root).length]).toEqual([segment, 1])
    await second.close()
  })

  test.each(['taken', 'deleted'])('an idle member stops if its lock is %s', { tags: 'slow' }, async fate => {
    const group = await join('shop', { ...loopback(), name: 'a', servers: 1, log: { dir: root } })
    const stopped = new Promise(resolve => group.on('error', resolve))
    const left = new Promise(resolve => group.once('left', resolve))
    if (fate === 'taken') await (await takeOver(root)).close()
    else fs.rmSync(`${root}/${locksIn(root)[0]}`)
    expect(await stopped).toMatchObject({
      code: 'ERR_TUTTI_LOG_LOCKED',
      message: expect.stringContaining('lost its lock'),
    })
    await left
    await (await join('shop', { ...loopback(), name: 'a', servers: 1, log: { dir: root } })).leave()
  })

  test('a slow cleanup that begins with the lock does not stop the owner, which takes a new one', async () => {
    await fill(root)
    const disk = await openDirectory(root)
    await disk.list()
    fs.rmSync(`${root}/${locksIn(root)[0]}`)
    setTimeout(() => fs.rmSync(`${root}/0000000000000001.state`), 100)
    await disk.list()
    await expect(openDirectory(root)).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
    await disk.release()
  })

  describe.runIf(isRoot)('of another user', { tags: 'slow' }, () => {
    /** Opens the log as that user, and dies without unlocking it. Returns the message of the error, if any. */
    function openAndDie(uid: number): string {
      const program = `
        const { openDirectory } = await import('${ROOT}build/src/node/files/file-disk.js')
        process.setuid(${uid})
        await openDirectory('${root}').catch(error => console.log(error.message))
        process.kill(process.pid, 'SIGKILL')`
      return spawnSync(process.execPath, ['--input-type=module', '-e', program], { encoding: 'utf8' }).stdout
    }

    beforeEach(() => fs.chownSync(root, NOBODY, NOBODY))

    test('keeps the server out only while it lives', async () => {
      const disk = await openDirectory(root)
      expect(openAndDie(NOBODY)).toContain('Another member uses the log')
      await disk.release()
      expect([openAndDie(0), openAndDie(NOBODY)]).toEqual(['', ''])
      expect(locksIn(root).map(name => fs.statSync(`${root}/${name}`).uid)).toEqual([NOBODY])
    })

    test('is named if an earlier release has left it, and can be deleted', () => {
      openAndDie(0)
      const lock = `${root}/${locksIn(root)[0]}`
      fs.chmodSync(lock, 0o755)
      expect(openAndDie(NOBODY)).toContain(`If no member uses the log, delete ${lock}.`)
      fs.rmSync(lock)
      expect(openAndDie(NOBODY)).toBe('')
    })
  })
})
