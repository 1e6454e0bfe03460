import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, openObserver } from 'tutti'
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { distFile } from '../../src/base/package-files.js'
import { networkOptionsOf, readSecrets } from '../../src/cli/member-options.js'
import { allowWarnings } from '../warnings/warnings.js'
import { ownGroup, runTutti } from './pipe-process.js'
import { runHere } from './run-here.js'

allowWarnings('TUTTI_SECRET_MISMATCH')

const SECRET = 'the secret of a test'
const dir = mkdtempSync(`${tmpdir()}/tutti-secret-`)
const file = `${dir}/secret`
afterAll(() => rmSync(dir, { recursive: true }))
afterEach(() => void vi.unstubAllEnvs())

test('files are read whole, in their order, and instead of the variable', () => {
  writeFileSync(file, 'one\r\n')
  writeFileSync(`${file}2`, Uint8Array.of(0, 255))
  vi.stubEnv('TUTTI_SECRET', 'three')
  expect(readSecrets([file, `${file}2`])).toEqual([new TextEncoder().encode('one\r\n'), Uint8Array.of(0, 255)])
  expect(readSecrets(undefined)).toBe('three')
})

test.runIf(existsSync('/dev/zero'))('a file without an end is refused', async () => {
  const { code, stderr } = await runHere('top', ...ownGroup(), '--secret-file', '/dev/zero')
  expect([code, stderr]).toEqual([2, expect.stringContaining('longer than 65536 bytes')])
})

test('an empty variable is not an open group, and a secret in place of a path is not printed', () => {
  vi.stubEnv('TUTTI_SECRET', '')
  expect(readSecrets(undefined)).toBe('')
  expect(() => readSecrets([SECRET])).toThrow(/^(?!.*of a test).*ENOENT/)
})

test.each([{}, { secret: undefined }])('a program that ignores TUTTI_SECRET is refused: %o', async options => {
  vi.stubEnv('TUTTI_SECRET', SECRET)
  const error = await join('shop', { interface: '127.0.0.1', ...options }).catch(error => error)
  expect(error).toMatchObject({ code: 'ERR_TUTTI_OPTION', message: expect.stringContaining('TUTTI_SECRET is set') })
  expect(error.message).not.toContain(SECRET)
})

test.each([
  [SECRET, SECRET, true],
  [SECRET, false, false],
  [undefined, undefined, false],
] as const)('with TUTTI_SECRET=%s, `secret: %s` joins', { tags: 'slow' }, async (variable, secret, isSealed) => {
  vi.stubEnv('TUTTI_SECRET', variable)
  const [name, , , , port] = ownGroup()
  const group = await join(name, { interface: '127.0.0.1', port: Number(port), secret })
  expect(group.stats().sealed).toBe(isSealed)
  await group.leave()
})

test('--no-secret overrides the variable, and excludes the flags of a secret', async () => {
  vi.stubEnv('TUTTI_SECRET', SECRET)
  expect(networkOptionsOf({ secret: false }).secret).toBe(false)
  expect(networkOptionsOf({ secret: true }).secret).toBe(SECRET)
  for (const flags of [
    ['--secret-file', file],
    ['--plaintext', 'send'],
  ]) {
    const { code, stderr } = await runHere('top', ...ownGroup(), '--no-secret', ...flags)
    expect([code, stderr]).toEqual([2, expect.stringContaining('cannot be used with')])
  }
  await expect(join('shop', { secret: false, plaintext: 'send' })).rejects.toThrow('plaintext needs a secret')
})

test.runIf(process.platform !== 'win32')('the file of `tutti key --secret` is private', { tags: 'slow' }, () => {
  const path = `${dir}/created`
  execFileSync('sh', [
    '-c',
    'umask 022; "$0" "$1" key --secret > "$2"',
    process.execPath,
    distFile('src/cli/main.js'),
    path,
  ])
  expect(statSync(path).mode & 0o777).toBe(0o600)
  expect(readFileSync(path, 'utf8')).toMatch(/^[\w-]{43}\n$/)
})

test.skipIf(process.platform === 'win32').each([
  ['640', '640'],
  ['664', '600'],
])('a file for a secret with the mode %s then has the mode %s', (before, after) => {
  const path = `${dir}/mode-${before}`
  const script = `: > "$2"; chmod ${before} "$2"; "$0" "$1" key --secret >> "$2"`
  execFileSync('sh', ['-c', script, process.execPath, distFile('src/cli/main.js'), path])
  expect((statSync(path).mode & 0o777).toString(8)).toBe(after)
})

test.each(['--peers', '--servers'])('the password in a URL after %s is not printed', async flag => {
  const { code, stderr } = await runHere('witness', ...ownGroup(), flag, 'nats://app:hunter2@127.0.0.1:4222')
  expect([code, stderr]).toEqual([2, expect.stringMatching(/^(?!.*hunter2).*peers/s)])
})

test.each(['--secret', '--secret-fil'])('the value of the unknown option %s is not printed', async flag => {
  const { code, stderr } = await runHere('chat', 'lobby', `${flag}=${SECRET}`)
  expect([code, stderr.split('\n')[0]]).toEqual([2, `error: unknown option '${flag}'`])
  expect(stderr).not.toContain(SECRET)
})

test.each([{}, { peers: '127.0.0.1' }, { faults: 'loss=0.05,duplicate=0.1,corrupt=0.02', seed: 1 }])(
  'sealed members exchange trains over sockets, and answer an observer: %o',
  { tags: 'slow' },
  async more => {
    const [name, , , , port] = ownGroup()
    const options = { interface: '127.0.0.1', port: Number(port), secret: SECRET }
    const [a, b] = await Promise.all(
      [`${SECRET}\n`, Buffer.from(SECRET)].map(secret => join(name, { ...options, ...more, secret, expect: 2 })),
    )
    const observer = await openObserver(name, { ...options, peers: more.peers })
    const surveys = setInterval(() => observer.survey(), 200)
    onTestFinished(async () => {
      clearInterval(surveys)
      await Promise.all([a.leave(), b.leave(), observer.close()])
    })
    const text = 'abcdefg'.repeat(30_000)
    const [[message], [report]] = await Promise.all([
      once(b, 'message'),
      once(observer, 'report'),
      once(a, 'message'),
      a.send(text),
    ])
    expect([message.text() === text, report.sealed]).toEqual([true, true])
  },
)

test('commands reach a closed group with its secret, and say why they cannot without it', {
  tags: 'slow',
}, async () => {
  const { stdout: secret } = await runTutti(['key', '--secret'])
  expect(secret).toMatch(/^[\w-]{43}\n$/)
  writeFileSync(file, secret)
  const args = ownGroup()
  const group = await join(args[0], { interface: '127.0.0.1', port: Number(args[4]), secret })
  onTestFinished(() => group.leave())
  const [top, blind] = await Promise.all([
    runTutti(['top', ...args, '--secret-file', file]),
    runTutti(['top', ...args]),
  ])
  expect(top.stdout).toContain(', encrypted, ')
  expect(blind).toMatchObject({ code: 1, stderr: expect.stringContaining('this process has none') })
  const lonely = await runTutti(['chat', ...args], { input: 'hello\n' })
  expect(lonely).toMatchObject({ code: 1, stderr: expect.stringContaining('nobody received the input') })
  vi.stubEnv('TUTTI_SECRET', secret)
  const [[message]] = await Promise.all([once(group, 'message'), runTutti(['chat', ...args], { input: 'hello\n' })])
  expect(message.text()).toContain('hello')
  expect(await runTutti(['state', ...args])).toMatchObject({ code: 0 })
})

test('top with a secret says that a group is open, and follows the steps that close it', { tags: 'slow' }, async () => {
  writeFileSync(file, SECRET)
  const args = ownGroup()
  const start = async (options: object) => {
    const group = await join(args[0], { interface: '127.0.0.1', port: Number(args[4]), ...options })
    onTestFinished(() => group.leave())
    return group
  }
  const top = (...flags: string[]) => runTutti(['top', ...args, '--secret-file', file, ...flags])
  const open = await start({})
  expect(await top()).toMatchObject({ code: 1, stderr: expect.stringContaining('sends without a secret') })
  const first = await start({ secret: SECRET, plaintext: 'send' })
  expect((await top('--plaintext', 'send')).stdout).toContain(', 1 plaintext send, 1 unencrypted, ')
  await open.leave()
  await start({ secret: SECRET, plaintext: 'accept' })
  first.rekey(SECRET)
  expect((await top('--plaintext', 'accept')).stdout).toContain(', 1 encrypted, 1 plaintext accept, ')
})
