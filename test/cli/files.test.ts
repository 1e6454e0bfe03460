import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { finished } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type Group, join as joinGroup } from 'tutti'
import { beforeEach, describe, expect, test } from 'vitest'
import { buildRelease, hasRelease } from '../compat/release.js'
import { ownGroup } from './pipe-process.js'
import { runHere } from './run-here.js'

const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))
/** Keeps a transfer running until the test interrupts it. */
const SLOWLY = ['--bytes-per-second-max', '100kB']
/** With a file of 1.5 MB, leaves the test three seconds to interfere. */
const STEADILY = ['--bytes-per-second-max', '500kB']
const IMPATIENT = ['--failure-timeout-ms', '1000']

let dir: string
let group: string[]
let commands: Tutti[]
let members: Group[]

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tutti-files-'))
  group = ownGroup()
  commands = []
  members = []
  return async () => {
    await Promise.allSettled(members.map(member => member.leave()))
    await Promise.all(commands.map(command => command.kill('SIGKILL')))
    rmSync(dir, { recursive: true })
  }
})

/** A command that runs in the test's directory and group. */
class Tutti {
  stdout = ''
  stderr = ''
  readonly code: Promise<number | null>
  readonly #child: ChildProcess

  constructor(command: string, args: readonly string[], launcher: readonly string[] = [], main = MAIN) {
    const [program, ...all] = [...launcher, process.execPath, main, command, ...group, ...args]
    this.#child = spawn(program, all, { cwd: dir })
    for (const name of ['stdout', 'stderr'] as const)
      this.#child[name]!.setEncoding('utf8').on('data', text => {
        this[name] += text
      })
    this.code = once(this.#child, 'close').then(([code]) => code)
    commands.push(this)
  }

  kill(signal: NodeJS.Signals): Promise<number | null> {
    this.#child.kill(signal)
    return this.code
  }

  /** Stops the process until `during` has settled. */
  async stall(during: () => Promise<unknown>): Promise<void> {
    this.#child.kill('SIGSTOP')
    await during().finally(() => this.#child.kill('SIGCONT'))
  }

  says(text: string): Promise<void> {
    return expect.poll(() => this.stdout + this.stderr).toContain(text)
  }
}

const receive = (name: string, ...args: string[]) => new Tutti('receive', [name, '--name', name, ...args])
const send = (...args: string[]) => new Tutti('send', ['--name', 'alice', ...args])
const filesIn = (folder: string) => readdirSync(join(dir, folder)).sort()
const contentOf = (...path: string[]) => readFileSync(join(dir, ...path))

function fileOf(name: string, bytes: number): Buffer {
  const content = randomBytes(bytes)
  writeFileSync(join(dir, name), content)
  return content
}

async function program(): Promise<Group> {
  const options = { name: 'program', interface: '127.0.0.1', port: Number(group.at(-1)), expect: 2 }
  members.push(await joinGroup(group[0], { ...options, partition: 'continue' }))
  return members.at(-1)!
}

async function begun(receiver: Tutti, folder: string): Promise<void> {
  await expect.poll(() => receiver.stderr).toContain('waits for files')
  await expect.poll(() => filesIn(folder).filter(name => name.endsWith('.part'))).toHaveLength(1)
}

test('files arrive under the names that people and other systems give them', { tags: 'slow' }, async () => {
  const kept = [
    'image.iso',
    '.env',
    '-rf',
    'My Résumé (final) 100%.docx',
    'Cafe\u0301 🎉.txt',
    '報告書.pdf',
    'a\\b: "c"?.',
    'x'.repeat(255),
  ]
  const names = [...kept, 'two\nlines\x1b[2J']
  const contents = names.map((name, i) => fileOf(name, i === 0 ? 6_000_000 : i - 1))
  const bob = receive('bob', '--count', String(names.length))
  const alice = send('--', ...names)
  expect([await alice.code, await bob.code], alice.stderr + bob.stderr).toEqual([0, 0])
  const stored = [...kept, 'two_lines_[2J']
  expect(filesIn('bob')).toEqual(stored.toSorted())
  expect(stored.filter((name, i) => !contentOf('bob', name).equals(contents[i]))).toEqual([])
  const sha256 = createHash('sha256').update(contents[0]).digest('hex')
  expect(alice.stdout).toMatch(new RegExp(`^image.iso: 6 MB in [\\d.]+ s, SHA-256 ${sha256}\n  bob  has it\n`))
  expect(bob.stdout).toContain(`${join('bob', 'image.iso')}: 6 MB from alice, SHA-256 ${sha256}\n`)
  expect(alice.stdout + bob.stdout).not.toContain('\x1b')
})

test('wrong usage is refused before a member joins', async () => {
  mkdirSync(join(dir, 'other'))
  for (const name of ['a', 'other/a']) fileOf(name, 1)
  const [a, other] = [join(dir, 'a'), join(dir, 'other')]
  const wrong: [args: string[], problem: string][] = [
    [['send', a, join(dir, 'b')], 'there is no file'],
    [['send', join(dir, 'caf\ufffd')], 'is not UTF-8'],
    [['send', other], 'is a directory'],
    [['send', '/dev/null'], 'not a regular file'],
    [['send', a, join(other, 'a')], 'under the same name'],
    [['send', a, '--receivers', '0'], 'at least 1'],
    [['send', a, '--timeout', '0'], 'above 0'],
    [['receive', other, '--failure-timeout-ms', '10'], '400'],
    [['receive', a], 'must be a directory'],
    [['receive', other, '--count', '0'], 'at least 1'],
  ]
  for (const [[command, ...args], problem] of wrong)
    expect(await runHere(command, ...group, ...args)).toEqual({
      code: 2,
      stdout: '',
      stderr: expect.stringContaining(problem),
    })
})

describe('with several processes', { tags: 'slow' }, () => {
  test('the sender waits for its receivers, and says who has the file', async () => {
    const content = fileOf('a.iso', 100_000)
    for (const [folder, before] of [
      ['same', content],
      ['other', 'mine'],
      ['replaced', 'mine'],
    ] as const) {
      mkdirSync(join(dir, folder))
      writeFileSync(join(dir, folder, 'a.iso'), before)
    }
    const alice = send('a.iso', '--receivers', '3')
    const [same] = [receive('same', '--count', '1'), receive('other')]
    await expect.poll(() => alice.stderr).toContain('2 of 3 receivers are there')
    receive('replaced', '--overwrite')
    expect(await alice.code).toBe(1)
    for (const line of [/same +has it/, /replaced +has it/, /other +failed: another file has its name/])
      expect(alice.stdout).toMatch(line)
    expect(alice.stderr).toContain('not every receiver has a.iso')
    expect([String(contentOf('other', 'a.iso')), contentOf('replaced', 'a.iso').equals(content)]).toEqual([
      'mine',
      true,
    ])
    expect([await same.code, same.stdout]).toEqual([0, expect.stringContaining('already here')])
  })

  const WITH_SMALL_DISK = ['unshare', '-rm', 'sh', '-c', 'mount -t tmpfs -o size=1m none "$0" && exec "$@"']
  const hasSmallDisks = spawnSync(WITH_SMALL_DISK[0], [...WITH_SMALL_DISK.slice(1), tmpdir(), 'true']).status === 0

  test.runIf(hasSmallDisks)('a receiver with a full disk holds nobody up, and has room again afterwards', async () => {
    const content = fileOf('large', 8_000_000)
    fileOf('small', 900_000)
    mkdirSync(join(dir, 'full'))
    const full = new Tutti('receive', ['full', '--name', 'full', '--count', '2'], [...WITH_SMALL_DISK, 'full'])
    receive('bob')
    const alice = send('large', 'small', '--receivers', '2')
    expect([await alice.code, await full.code]).toEqual([1, 1])
    const [ofLarge, ofSmall] = alice.stdout.split('small:')
    expect(ofLarge).toMatch(/full +failed: ENOSPC: no space left on device/)
    expect(ofSmall).toMatch(/full +has it/)
    expect(full.stderr).toContain('large from alice is not stored: ENOSPC')
    expect(contentOf('bob', 'large').equals(content)).toBe(true)
  })

  test('an interrupted sender leaves nothing behind, and the next one succeeds', async () => {
    const content = fileOf('a.iso', 8_000_000)
    const bob = receive('bob')
    for (const [signal, code, why] of [
      ['SIGINT', 1, 'alice has aborted its stream: interrupted by SIGINT'],
      ['SIGKILL', null, 'alice has left the view before the end of its stream'],
    ] as const) {
      const alice = send('a.iso', ...SLOWLY)
      await begun(bob, 'bob')
      expect(await alice.kill(signal)).toBe(code)
      await expect.poll(() => bob.stderr).toContain(`a.iso from alice is not stored: ${why}`)
      expect(filesIn('bob')).toEqual([])
    }
    expect(await send('a.iso').code).toBe(0)
    expect(contentOf('bob', 'a.iso').equals(content)).toBe(true)
    expect(await bob.kill('SIGTERM')).toBe(0)
  })

  test('a command that is run again completes the count of its receivers', { tags: 'soak' }, async () => {
    const names = Array.from({ length: 50 }, (_, i) => `small-${i}`)
    for (const name of names) fileOf(name, 100)
    fileOf('last', 8_000_000)
    const counting = ['--count', '51', '--timeout', '600']
    const receivers = [receive('bob', ...counting), receive('carol', ...counting, '--overwrite')]
    const args = [...names, 'last', '--receivers', '2']
    const alice = send(...args, ...SLOWLY)
    await alice.says('small-49:')
    await begun(receivers[0], 'bob')
    await alice.kill('SIGINT')
    await receivers[0].says('for alice to return')
    expect(await new Tutti('send', args).code).toBe(0)
    for (const receiver of receivers)
      expect([await receiver.code, receiver.stdout.match(/already here/g)?.length]).toEqual([0, 50])
    for (const folder of ['bob', 'carol']) expect(filesIn(folder)).toEqual([...names, 'last'].sort())
  })

  test('a file that every receiver has is only confirmed', async () => {
    const content = fileOf('a.iso', 20_000_000)
    for (const folder of ['bob', 'carol']) {
      mkdirSync(join(dir, folder))
      writeFileSync(join(dir, folder, 'a.iso'), content)
    }
    const receivers = [receive('bob'), receive('carol', '--overwrite')]
    // At this rate, the bytes would take half an hour.
    expect(await send('a.iso', '--receivers', '2', '--bytes-per-second-max', '10kB').code).toBe(0)
    for (const receiver of receivers) await receiver.says('already here')
  })

  /** At SIGUSR2, the only thread for file operations blocks, as on a lost NFS mount. */
  function withHangingDisk(): string[] {
    spawnSync('mkfifo', [join(dir, 'fifo')])
    const hang = "process.on('SIGUSR2', () => { require('fs').open('fifo', () => {}); console.log('hangs') })"
    writeFileSync(join(dir, 'hang.cjs'), hang)
    return ['env', 'UV_THREADPOOL_SIZE=1', 'NODE_OPTIONS=--require ./hang.cjs']
  }

  test('a receiver with a hung disk is named, and the others get the files', async () => {
    const content = fileOf('a.iso', 6_000_000)
    fileOf('last', 1)
    receive('bob')
    const stuck = new Tutti('receive', ['stuck', '--name', 'stuck'], withHangingDisk())
    await stuck.says('waits for files')
    void stuck.kill('SIGUSR2')
    await stuck.says('hangs')
    const alice = send('a.iso', 'last', '--receivers', '2', '--timeout', '5')
    expect(await alice.code).toBe(1)
    expect(alice.stderr).toContain('stuck has not confirmed a.iso, last: its disk has not answered for 5 s')
    expect([filesIn('bob'), contentOf('bob', 'a.iso').equals(content)]).toEqual([['a.iso', 'last'], true])
  })

  test('a sender with a hung disk does not hold up its receiver', async () => {
    fileOf('a.iso', 30_000_000)
    const bob = receive('bob', '--count', '1', '--timeout', '0.1')
    const alice = new Tutti('send', ['a.iso', '--timeout', '3', '--bytes-per-second-max', '2MB'], withHangingDisk())
    await begun(bob, 'bob')
    void alice.kill('SIGUSR2')
    expect(await bob.code).toBe(1)
    expect(bob.stderr).toContain('has aborted its stream: its disk has not answered for 3 s')
    await alice.says('can exit only when its disk answers')
  })

  test.runIf(hasRelease())('senders and receivers of the previous release work beside current ones', async () => {
    const main = join(buildRelease(), 'dist/src/cli/main.js')
    const [a, b] = [fileOf('a', 600_000), fileOf('b', 600_000)]
    mkdirSync(join(dir, 'bob'))
    writeFileSync(join(dir, 'bob', 'a'), a)
    await new Tutti('receive', ['old', '--name', 'old'], [], main).says('waits for files')
    const bob = receive('bob', '--count', '2', '--overwrite')
    expect(await send('a', '--receivers', '2').code).toBe(0)
    expect(contentOf('old', 'a').equals(a)).toBe(true)
    const old = new Tutti('send', ['a', 'b', '--receivers', '2'], [], main)
    expect([await old.code, await bob.code, contentOf('bob', 'b').equals(b)]).toEqual([0, 0, true])
  })

  test('an interrupted receiver leaves nothing behind, and its sender fails', async () => {
    fileOf('a.iso', 8_000_000)
    const [bob, alice] = [receive('bob'), send('a.iso', ...SLOWLY)]
    await begun(bob, 'bob')
    expect([await bob.kill('SIGINT'), await alice.code]).toEqual([0, 1])
    expect(filesIn('bob')).toEqual([])
    expect(alice.stderr).toContain('bob has not confirmed a.iso: it has left')
  })

  test('a short stall only pauses a transfer, and a file that vanishes costs no other one', async () => {
    const content = fileOf('a.iso', 1_500_000)
    for (const name of ['next', 'later', 'last']) fileOf(name, 1)
    const [bob, alice] = [receive('bob'), send('a.iso', 'next', 'later', 'last', ...STEADILY)]
    await begun(bob, 'bob')
    await alice.stall(async () => {
      for (const name of ['next', 'later']) rmSync(join(dir, name))
      await sleep(2_000)
    })
    expect(await alice.code).toBe(1)
    expect(alice.stderr).toContain('not every receiver has next, later (')
    expect(bob.stderr).not.toContain('is not stored')
    expect([filesIn('bob'), contentOf('bob', 'a.iso').equals(content)]).toEqual([['a.iso', 'last'], true])
  })

  test('an excluded receiver gets only what it lacks, also when the others have ended', { tags: 'soak' }, async () => {
    fileOf('first', 1)
    const content = fileOf('a.iso', 1_500_000)
    const bob = receive('bob', '--count', '2', ...IMPATIENT)
    await bob.says('waits for files')
    const carol = receive('carol', '--count', '2', ...IMPATIENT)
    const alice = send('first', 'a.iso', '--receivers', '2', ...STEADILY)
    await alice.says('first: 1 B')
    await begun(carol, 'carol')
    await carol.stall(() => bob.code)
    expect([await alice.code, await bob.code, await carol.code], alice.stderr + carol.stderr).toEqual([0, 0, 0])
    expect(contentOf('carol', 'a.iso').equals(content)).toBe(true)
    expect(alice.stdout.match(/^first:/gm)).toHaveLength(1)
  })

  test('a late receiver gets every file, and one that is killed is named', async () => {
    const content = fileOf('a.iso', 1_500_000)
    fileOf('last', 1)
    const [bob, carol] = [receive('bob', '--count', '2'), receive('carol')]
    const alice = send('a.iso', 'last', '--receivers', '2', '--timeout', '3', ...STEADILY)
    await begun(carol, 'carol')
    // Carol holds the transfer up until Dave asks to join, and never runs again.
    const dave = receive('dave')
    await carol.stall(() => dave.says('tutti: wait').then(() => carol.kill('SIGKILL')))
    expect([await alice.code, await bob.code]).toEqual([1, 0])
    expect(alice.stderr.match(/\w+ has not confirmed .*/g)).toEqual([
      'carol has not confirmed a.iso, last: it has been out of reach for 3 s',
    ])
    expect([filesIn('dave'), contentOf('dave', 'a.iso').equals(content)]).toEqual([['a.iso', 'last'], true])
  })

  test.runIf(hasRelease())(
    'an excluded sender sends again, in a group that the previous release has founded',
    { tags: 'soak' },
    async () => {
      const content = fileOf('a.iso', 1_500_000)
      const main = join(buildRelease(), 'dist/src/cli/main.js')
      await new Tutti('receive', ['old', '--name', 'old'], [], main).says('waits for files')
      const bob = receive('bob', '--count', '1')
      const alice = send('a.iso', '--receivers', '2', ...STEADILY)
      await begun(bob, 'bob')
      await alice.stall(() => bob.says('is not stored'))
      expect([await alice.code, await bob.code], alice.stderr + bob.stderr).toEqual([0, 0])
      expect(['old', 'bob'].filter(name => !contentOf(name, 'a.iso').equals(content))).toEqual([])

      fileOf('b.iso', 1_000)
      const carol = receive('carol', '--count', '1')
      const old = new Tutti('send', ['b.iso', '--receivers', '2'], [], main)
      expect([await old.code, await carol.code]).toEqual([0, 0])
    },
  )

  test('a program sends to the command, but cannot write outside its directory', async () => {
    receive('bob')
    const member = await program()
    const outcomeOf = async (meta: Record<string, unknown>) => {
      const stream = member.createWriteStream(meta).end('text')
      await finished(stream).catch(error => expect(error.code).toBe('ERR_TUTTI_STREAM'))
      return stream.receivers[0].reason ?? stream.receivers[0].state
    }
    expect(await outcomeOf({ name: 'note.txt' })).toBe('done')
    expect(await outcomeOf({ name: '../outside' })).toContain('a path')
    expect(await outcomeOf({ name: join(dir, 'outside') })).toContain('a path')
    expect(await outcomeOf({ name: 'forged', sha256: '0'.repeat(64) })).toContain('SHA-256')
    expect(await outcomeOf({})).toContain('no file name')
    expect([filesIn(''), filesIn('bob')]).toEqual([['bob'], ['note.txt']])

    const content = fileOf('a.iso', 1_000)
    const arrival = once(member, 'stream').then(async ([stream]) => [stream.meta, await buffer(stream)])
    expect(await send('a.iso', '--receivers', '2').code).toBe(0)
    expect(await arrival).toMatchObject([{ name: 'a.iso', size: 1_000 }, content])
  })
})
