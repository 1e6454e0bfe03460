// The short set for other systems, versions of Node.js and runtimes. It needs the build, and sends only on loopback.
// Its optional argument is the executable of another runtime, whose member then shares a group with this one.
import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { randomInt, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { join } from 'tutti'
import { lock } from 'tutti/lock'
import { ReplicatedMap } from 'tutti/map'
import { openUdpNetwork } from '../../../build/src/node/network/udp-network.js'

const MAIN = path.join(import.meta.dirname, '../../../dist/src/cli/main.js')
const ECHO = path.join(import.meta.dirname, 'echo-member.mjs')
const RUNTIME = ['bun', 'deno', 'node'].find(name => process.versions[name])
const STEP_MS_MAX = 120_000
/** For two members in two seconds. They need 50 to 200. A timer that polls needs thousands, and a busy loop far more. */
const IDLE_WAKE_UPS_MAX = 800
const port = randomInt(20_000, 32_000)
const flags = ['--interface', '127.0.0.1', '--port', `${port}`]
const options = { interface: '127.0.0.1', port, failureTimeoutMs: 10_000 }
const folder = mkdtempSync(path.join(tmpdir(), 'tutti-smoke-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))

async function tutti(args, input = '') {
  const running = promisify(execFile)(process.execPath, [MAIN, ...args], { timeout: STEP_MS_MAX - 1_000 })
  running.child.stdin.end(input)
  return (await running).stdout
}

const openPort = () => openUdpNetwork({ interface: '127.0.0.1', port: 0, peers: [] })

/** How often the main thread has gone to sleep. The collector's threads are left out: a larger machine has more. */
function sleeps() {
  const status = readFileSync(`/proc/self/task/${process.pid}/status`, 'utf8')
  return Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(status)[1])
}

/** Turns of the event loop. Bun and Deno do not count them, so this step needs Linux there. */
const wakeUps = () => performance.nodeTiming?.uvMetricsInfo?.loopCount ?? sleeps()

const STEPS = {
  async 'an idle member sleeps between its packets'() {
    const groups = await Promise.all([0, 1].map(() => join('idle', { ...options, expect: 2, receive: false })))
    await sleep(500)
    const before = wakeUps()
    await sleep(2_000)
    const count = wakeUps() - before
    assert.ok(count < IDLE_WAKE_UPS_MAX, `two idle members woke up ${count} times`)
    for (const group of groups) await group.leave()
  },

  async 'a datagram is read without the help of a timer'() {
    const ports = await Promise.all([openPort(), openPort()])
    let [hops, ticks] = [0, 0]
    const timer = setInterval(() => ticks++, 50)
    await new Promise((resolve, failed) => {
      const pass = from => ports[from].unicast(ports[1 - from].endpoint, Buffer.alloc(8), 0, 8)
      for (const at of [0, 1]) ports[at].start({ failed, datagram: () => (++hops === 100 ? resolve() : pass(at)) })
      pass(0)
    })
    clearInterval(timer)
    assert.ok(ticks < hops / 2, `${hops} datagrams took ${ticks} ticks of the only timer`)
    await Promise.all(ports.map(port => port.close()))
  },

  async 'members and an observer without a secret meet on loopback'() {
    // With this TTL, the members listen on the LAN but do not knock there.
    const given = { port, ttl: 0, failureTimeoutMs: 10_000 }
    const groups = await Promise.all([0, 1].map(() => join('local', { ...given, expect: 2 })))
    for (const { self } of groups) assert.equal(self.endpoint.address, '127.0.0.1')
    assert.match(await tutti(['top', 'local', ...flags]), new RegExp(groups[0].self.name))
    for (const group of groups) await group.leave()
  },

  async 'a logged map survives a checkpoint and a restart'() {
    const log = name => ({ dir: path.join(folder, 'a long path'.repeat(8), name) })
    const start = () =>
      Promise.all(['a', 'b'].map(name => join('shop', { ...options, name, expect: 2, log: log(name) })))
    const open = groups => Promise.all(groups.map(group => ReplicatedMap.open(group, 'prices')))
    const before = await start()
    const [a, b] = await open(before)
    await a.set('tea', 3)
    await before[0].checkpoint()
    await b.set('coffee', 4)
    for (const group of before) await group.leave()
    const after = await start()
    for (const map of await open(after)) assert.deepEqual(Object.fromEntries(map), { tea: 3, coffee: 4 })
    for (const group of after) await group.leave()
  },

  async 'a log is locked until its process dies'() {
    const dir = path.join(folder, 'locked')
    const owner = spawn(process.execPath, [MAIN, 'pipe', 'locked', ...flags, '--name', 'a', '--log', dir])
    const start = () => join('locked', { interface: '127.0.0.1', port, name: 'a', log: { dir } })
    await once(owner.stdout, 'data')
    await assert.rejects(start, { code: 'ERR_TUTTI_LOG_LOCKED' })
    owner.kill('SIGKILL')
    await once(owner, 'exit')
    await (await start()).leave()
  },

  async 'a transfer arrives whole, by the fastest path that the system has'() {
    const [a, b] = await Promise.all([0, 1].map(i => join('bulk', { ...options, expect: 2, receive: i === 1 })))
    const messages = Array.from({ length: 300 }, (_, i) => Buffer.alloc(1 + 97 * i, i))
    const sending = Promise.all(messages.map(data => a.send(data)))
    const received = []
    for await (const event of b) if (event.type === 'message' && received.push(event.data) === messages.length) break
    await sending
    assert.deepEqual(received, messages)
    const hasKoffi = process.platform === 'linux' && (await import('koffi').then(Boolean, () => false))
    assert.equal(b.stats().readPath !== 'datagrams', hasKoffi && RUNTIME === 'node')
    for (const group of [a, b]) await group.leave()
  },

  async 'an encrypted group with another process shares a burst, a map and a lock, and notices its crash'() {
    const shared = { ...options, expect: 2, secret: randomUUID(), failureTimeoutMs: 60_000 }
    const stdio = ['ignore', 'pipe', 'inherit']
    const echo = spawn(process.argv[2] ?? process.execPath, [ECHO, JSON.stringify(shared)], { stdio })
    process.on('exit', () => echo.kill('SIGKILL'))
    const [group] = await Promise.all([join('mixed', shared), once(echo.stdout, 'data')])
    const notes = await ReplicatedMap.open(group, 'notes')
    await notes.set('reply', 'hi')
    assert.deepEqual(notes.get('greeting'), { text: 'héllo', at: new Date(0), id: 2n ** 60n })

    const messages = Array.from({ length: 300 }, (_, i) => Buffer.alloc(1_000, i))
    const echoes = []
    const echoed = new Promise(resolve => {
      group.on(
        'message',
        ({ from, data }) => from.name === 'echo' && echoes.push(data) === messages.length && resolve(),
      )
    })
    for (const data of messages) await group.send(data)
    await echoed
    assert.deepEqual(echoes, messages)

    assert.equal(await lock(group, 'printer', lease => lease, { ifAvailable: true }), null)
    echo.kill('SIGKILL')
    // The crash must be noticed without the failure timeout.
    const signal = AbortSignal.timeout(50_000)
    await lock(group, 'printer', () => assert.equal(group.view.members.length, 1), { signal })
    await group.leave()
  },

  async 'two services with full limits of open requests ask each other back'() {
    const shops = await Promise.all([0, 1].map(() => join('shops', { ...options, expect: 2 })))
    for (const shop of shops)
      shop.on('request', async request => {
        request.reply(request.text() === 'price' ? '12' : (await shop.ask(request.from, 'price')).data)
      })
    const orders = shops.flatMap((shop, i) => Array.from({ length: 300 }, () => shop.ask(shops[1 - i].self, 'order')))
    for (const reply of await Promise.all(orders)) assert.equal(reply.text(), '12')
    for (const shop of shops) await shop.leave()
  },

  async 'the pipe reaches a member through peers'() {
    const group = await join('orders', { ...options, peers: '127.0.0.1' })
    const received = once(group, 'message')
    const input = '\ufeff{"op":"send","data":"héllo"}\r\n\r\n'
    const output = await tutti(['pipe', 'orders', ...flags, '--peers', '127.0.0.1', '--expect', '2'], input)
    assert.doesNotMatch(output, /"error"/)
    assert.equal((await received)[0].text(), 'héllo')
    await group.leave()
  },

  async 'two bulk senders get all messages of each other'() {
    const args = ['bench', 'lan', ...flags, '--warm-up', '0.2', '--seconds', '0.5']
    for (const output of await Promise.all([tutti(args), tutti(args)])) assert.match(output, /every message, in order/)
  },

  async 'a datagram to a closed port does not cost the next datagram'() {
    const [sender, receiver, closed] = await Promise.all([openPort(), openPort(), openPort()])
    await closed.close()
    await new Promise((resolve, reject) => {
      let count = 0
      sender.start({ failed: reject })
      receiver.start({ datagram: () => ++count === 20 && resolve() })
      for (let i = 0; i < 20; i++)
        for (const to of [closed, receiver]) sender.unicast(to.endpoint, Buffer.alloc(8), 0, 8)
    })
    await Promise.all([sender.close(), receiver.close()])
  },

  async 'an exception in the protocols stops the process'() {
    const running = promisify(execFile)(process.execPath, [path.join(import.meta.dirname, 'throwing-handler.mjs')])
    await assert.rejects(running, /thrown by the handler/)
  },

  async 'the probe names the runtime'() {
    const output = await tutti(['probe', ...flags, '--seconds', '1'])
    assert.match(output, new RegExp(`, ${RUNTIME} \\d`))
    if (RUNTIME === 'deno') assert.doesNotMatch(output, /fix: .*(koffi|sysctl)/)
  },

  async 'the demo ends with equal digests'() {
    assert.match(await tutti(['demo', '--members', '3', '--seconds', '2']), /equal/i)
  },
}

console.log(`${RUNTIME} ${process.versions[RUNTIME]} on ${process.platform}`)
for (const [name, step] of Object.entries(STEPS)) {
  const timer = setTimeout(() => assert.fail(`timed out: ${name}`), STEP_MS_MAX)
  await step()
  clearTimeout(timer)
  console.log(`ok  ${name}`)
}
