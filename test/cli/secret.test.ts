import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, openObserver } from 'tutti'
import { afterAll, afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { readSecrets } from '../../src/cli/secrets.js'
import { FULL } from '../tier.js'
import { ownGroup, runTutti } from './pipe-process.js'
import { runHere } from './run-here.js'

const SECRET = 'the secret of a test'
const dir = mkdtempSync(`${tmpdir()}/tutti-secret-`)
const file = `${dir}/secret`
afterAll(() => rmSync(dir, { recursive: true }))
afterEach(() => void vi.unstubAllEnvs())

test.each([SECRET, `${SECRET}\n`, `\ufeff${SECRET}\r\n\r\n`, Buffer.from(`\ufeff${SECRET}\r\n`, 'utf16le')])(
  'line ends and byte order marks change nothing: %#',
  content => {
    writeFileSync(file, content)
    vi.stubEnv('TUTTI_SECRET', 'one\ntwo')
    expect([readSecrets(file), readSecrets(undefined)]).toEqual([[SECRET], ['one', 'two']])
  },
)

test('an empty variable is not an open group, and a secret in place of a path is not printed', () => {
  vi.stubEnv('TUTTI_SECRET', '')
  expect(readSecrets(undefined)).toEqual([])
  expect(() => readSecrets(SECRET)).toThrow(/^(?!.*of a test).*ENOENT/)
})

test.each(['--secret', '--secret-fil'])('the value of the unknown option %s is not printed', async flag => {
  const { code, stderr } = await runHere('chat', 'lobby', `${flag}=${SECRET}`)
  expect([code, stderr.split('\n')[0]]).toEqual([2, `error: unknown option '${flag}'`])
  expect(stderr).not.toContain(SECRET)
})

test.each([{}, { peers: '127.0.0.1' }, { faults: 'loss=0.05,duplicate=0.1,corrupt=0.02', seed: 1 }])(
  'sealed members exchange trains over sockets, and answer an observer: %o',
  async more => {
    const [name, , , , port] = ownGroup()
    const options = { interface: '127.0.0.1', port: Number(port), secret: SECRET, ...more }
    const [a, b] = await Promise.all(
      [`${SECRET}\n`, Buffer.from(SECRET)].map(secret => join(name, { ...options, secret, expect: 2 })),
    )
    const observer = await openObserver(name, options)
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

test.runIf(FULL)('commands reach a closed group with its secret, and say why they cannot without it', async () => {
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
  expect(top.stdout).toContain(', sealed, ')
  expect(blind).toMatchObject({ code: 1, stderr: expect.stringContaining('this process has none') })
  vi.stubEnv('TUTTI_SECRET', secret)
  const [[message]] = await Promise.all([once(group, 'message'), runTutti(['chat', ...args], { input: 'hello\n' })])
  expect(message.text()).toContain('hello')
  expect(await runTutti(['state', ...args])).toMatchObject({ code: 0 })
})
