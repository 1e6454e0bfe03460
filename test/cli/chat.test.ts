// @module-tag slow

import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join as joinPath } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type Group, join, type Message } from 'tutti'
import { expect, onTestFinished, test } from 'vitest'
import { ownGroup, runTutti } from './pipe-process.js'

const MAIN = fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))

async function member(name: string, where: readonly string[]): Promise<Group> {
  const network = { interface: '127.0.0.1', port: Number(where.at(-1)) }
  const group = await join(where[0], { ...network, name, failureTimeoutMs: 30_000 })
  onTestFinished(() => group.leave())
  return group
}

test('chat obeys commands, and sends the other lines in the chosen order', async () => {
  const where = ownGroup()
  const received: Message[] = []
  const bob = (await member('bob', where)).on('message', message => received.push(message))
  const input = '/help\n/who\n/var\n//who\n// a comment\n/quit\nnever sent\n'
  const args = ['chat', ...where, '--name', 'alice', '--order', 'total', '--faults', 'duplicate=0.5']
  const { code, stdout } = await runTutti(args, { input })
  expect(stdout).toMatch(/^\/quit +leaves/m)
  expect(stdout).toMatch(/^2 members in view \d+:\n {2}bob \(127\.0\.0\.1, port \d+\)\n {2}alice \(.*; you.*\)$/m)
  await expect.poll(() => bob.view.members).toHaveLength(1)
  expect(received.map(message => `${message.order} ${message.text()}`)).toEqual([
    'total /var',
    'total /who',
    'total // a comment',
  ])
  expect(code).toBe(0)
})

test.each([
  ['chat', '--order', 'random', "order must be 'fifo', 'causal' or 'total'"],
  ['chat', '--partition', 'both', "partition must be 'majority' or 'continue'"],
  ['chat', '--faults', 'loss=2', 'loss must be a probability from 0 to 1'],
  ['draw', '--faults', 'los=0.1', 'unknown fault los (did you mean loss?)'],
])('%s refuses %s %s', async (command, flag, value, problem) => {
  expect(await runTutti([command, ...ownGroup(), flag, value])).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(problem),
  })
})

test('chat fails once its member is closed, without waiting for input', async () => {
  const where = ownGroup()
  const bob = await member('bob', where)
  const chat = spawn(process.execPath, [MAIN, 'chat', ...where, '--name', 'alice'])
  onTestFinished(() => void chat.kill('SIGKILL'))
  const ended = once(chat, 'exit')
  await expect.poll(() => bob.view.members).toHaveLength(2)
  await runTutti(['remove', where[0], 'alice', ...where.slice(1)])
  expect(await ended).toEqual([1, null])
})

test.each([
  ['majority', /waiting for bob\n.*--partition continue/],
  ['continue', /(left: bob|here: alice$).*alice: anybody/ms],
])('chat with --partition %s, when the senior of two falls asleep', async (choice, expected) => {
  const where = ownGroup()
  const start = (name: string) => {
    const child = spawn(process.execPath, [MAIN, 'chat', ...where, '--name', name, '--partition', choice])
    onTestFinished(() => void child.kill('SIGKILL'))
    const chunks: string[] = []
    child.stdout.setEncoding('utf8').on('data', chunk => chunks.push(chunk))
    return { child, output: () => chunks.join('') }
  }
  const bob = start('bob')
  await expect.poll(bob.output).toContain('here: bob')
  const alice = start('alice')
  await expect.poll(alice.output).toContain('bob')
  bob.child.kill('SIGSTOP')
  const typing = setInterval(() => alice.child.stdin.write('anybody?\n'), 200)
  onTestFinished(() => clearInterval(typing))
  await expect.poll(alice.output).toMatch(expected)
  expect(alice.output().includes('--partition continue')).toBe(choice === 'majority')
})

/** Starts a chat whose output nobody reads yet. */
async function unreadChat() {
  const where = ownGroup()
  const bob = (await member('bob', where)).on('message', () => {})
  const chat = spawn(process.execPath, [MAIN, 'chat', ...where, '--name', 'alice'])
  onTestFinished(() => void chat.kill('SIGKILL'))
  await expect.poll(() => bob.view.members).toHaveLength(2)
  return { bob, chat }
}

test('chat gives all of its output to a slow reader, also after it has left', async () => {
  const { bob, chat } = await unreadChat()
  const lines = Array.from({ length: 300 }, (_, i) => `${i} ${'x'.repeat(10_000)}`)
  await Promise.all(lines.map(line => bob.send(line, { safe: true })))
  chat.stdin.end()
  let output = ''
  for await (const chunk of chat.stdout) {
    output += chunk
    await sleep(chunk.length / 800)
  }
  expect(output.match(/^bob: \d+ x{10000}$/gm)?.length).toBe(lines.length)
})

test('chat slows the senders once 64 MiB of its output are unread', async () => {
  const { bob, chat } = await unreadChat()
  const line = Buffer.alloc(1_048_576, 'x')
  let sent = 0
  const held = new Promise(resolve => bob.on('waiting', () => sent >= 64 && resolve('held')))
  const sending = (async () => {
    for (; sent < 80; sent++) await bob.send(line)
  })()
  expect(await Promise.race([held, sending])).toBe('held')
  let bytes = 0
  chat.stdout.on('data', chunk => {
    bytes += chunk.length
  })
  await sending
  await expect.poll(() => bytes).toBeGreaterThan(80 * line.length)
  chat.stdin.end()
  expect(await once(chat, 'exit')).toEqual([0, null])
})

const hasTmux = spawnSync('tmux', ['-V']).status === 0

test.runIf(hasTmux)('a terminal shows each line once, at its place in the total order (tmux)', async () => {
  const where = ownGroup()
  const bob = (await member('bob', where)).on('message', () => {})
  const dir = mkdtempSync(joinPath(tmpdir(), 'tutti-chat-'))
  const own = ['-S', joinPath(dir, 'socket'), '-f', '/dev/null']
  const tmux = (...args: string[]) => execFileSync('tmux', [...own, ...args], { encoding: 'utf8' })
  onTestFinished(() => {
    spawnSync('tmux', [...own, 'kill-server'])
    rmSync(dir, { recursive: true })
  })
  const chat = [process.execPath, MAIN, 'chat', ...where, '--name', 'alice', '--order', 'total']
  tmux('new', '-d', '-x', '40', '-y', '40', ...chat)
  const screen = () => tmux('capture-pane', '-p', '-J').replace(/ +$/gm, '').trim()
  const shows = (text: string) => expect.poll(screen).toContain(text)
  await shows('here: bob, alice')

  // One line fills its row exactly, and a message arrives while another one takes three rows.
  const [full, long] = ['x'.repeat(40 - 'alice: '.length), 'y'.repeat(90)]
  tmux('send', full, 'Enter')
  await shows('#1 ')
  tmux('send', long)
  await shows(long)
  await bob.send('hello', { order: 'total' })
  await shows('#2 ')
  tmux('send', 'Home', 'Enter')
  await shows('#3 ')
  tmux('send', '/hlep', 'Enter')
  await shows('no command')
  expect(screen().split('\n').slice(2)).toEqual([
    `#1 alice: ${full}`,
    '#2 bob: hello',
    `#3 alice: ${long}`,
    'alice: /hlep',
    'there is no command /hlep: see /help, or send it as //hlep',
    'alice:',
  ])

  const departures: unknown[] = []
  bob.on('view', (_, change) => departures.push(...change.departures.map(({ reason }) => reason)))
  tmux('send', '/quit', 'Enter')
  await expect.poll(() => departures).toEqual(['graceful'])
})

test('a piped line that nobody has received is reported', { tags: 'slow' }, async () => {
  const { code, stderr } = await runTutti(['chat', ...ownGroup()], { input: 'hello\n' })
  expect([code, stderr]).toEqual([0, expect.stringContaining('nobody received 1 line')])
})
